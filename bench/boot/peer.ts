// Runs the peers as the server of a lab: dnsmasq, rpcbind and nfs-ganesha, and a collector for the stages that nodes
// report.
//   node peer.mjs SETTINGS, a file with the JSON of `PeerSettings`
// Logs the same events as `farm serve`, so that one reader times both sides.
import { type ChildProcess, spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { errorMessage } from '../../src/base/errors.ts';
import { openLog } from '../../src/base/log.ts';
import { run } from '../../src/base/processes.ts';
import { readReport, reportPath, type Stage } from '../../src/cluster/messages/server/report.ts';
import { lineSplitter } from '../../src/lab/line-splitter.ts';
import type { PeerSettings } from './peer-side.ts';

const settings: PeerSettings = JSON.parse(readFileSync(process.argv[2] ?? '', 'utf8'));
const log = openLog('json', process.stdout);
const children: ChildProcess[] = [];
let ending = false;

/** Starts a program, passing its lines to `onLine` and stderr. Resolves when one matches `ready`. */
function start(command: string, args: readonly string[], ready: RegExp, onLine: (line: string) => void): Promise<void> {
  const child = spawn(command, args, { stdio: ['ignore', 'pipe', 'pipe'] });
  children.push(child);
  return new Promise((resolve, reject) => {
    const receive = (line: string): void => {
      process.stderr.write(`${line}\n`);
      onLine(line);
      if (ready.test(line)) resolve();
    };
    child.stdout.on('data', lineSplitter(receive));
    child.stderr.on('data', lineSplitter(receive));
    child.on('error', reject);
    child.on('exit', (code, signal) => end(`${command} ended with ${signal ?? `status ${code}`}`));
  });
}

/** Exits with 0, or 2 if `wrong` is given. rpcbind dies with the lab's namespace. */
function end(wrong?: string): void {
  if (ending) return;
  ending = true;
  log(wrong === undefined ? 'info' : 'error', 'serve.ended', { error: wrong });
  for (const child of children) child.kill('SIGKILL'); // their files are never reused
  process.exit(wrong === undefined ? 0 : 2);
}

async function startDnsmasq(): Promise<void> {
  await run('ip', ['address', 'add', settings.ipv6.address, 'dev', settings.ipv6.interface, 'nodad']);
  return start(
    'dnsmasq',
    ['--keep-in-foreground', '--log-facility=-', `--conf-file=${settings.dnsmasq}`],
    /started, version/,
    (line) => {
      const [, event, mac] = /DHCP(OFFER|ACK)\(\S+\) \S+ ([0-9a-f:]{17})/.exec(line) ?? [];
      if (event !== undefined) log('info', `dhcp.${event.toLowerCase()}`, { mac });
      const [, file, client] = /: sent (\S+) to (\S+)$/.exec(line) ?? [];
      if (file !== undefined) log('info', 'tftp.done', { client, file });
    },
  );
}

/** Starts rpcbind and nfs-ganesha, which needs it. They get a private /run, because rpcbind's socket path is fixed. */
function startGanesha(): Promise<void> {
  const inside = /* sh */ 'mount -t tmpfs tmpfs /run && rpcbind && exec "$0" "$@"';
  const ganesha = [
    'ganesha.nfsd',
    '-F',
    '-f',
    settings.ganesha,
    '-p',
    settings.pidFile,
    '-L',
    'STDOUT',
    '-N',
    'NIV_EVENT',
  ];
  return start('unshare', ['--mount', 'sh', '-c', inside, ...ganesha], /NFS SERVER INITIALIZED/, () => {});
}

interface HttpDone {
  readonly client: string | undefined;
  readonly path: string | undefined;
  status?: number;
}

/** With -vvv busybox logs each request, response and close. */
function startHttpd({ port, directory }: { readonly port: number; readonly directory: string }): void {
  const asked = new Map<string, HttpDone>();
  const begun = start(
    'busybox',
    ['httpd', '-f', '-vvv', '-p', `${settings.address}:${port}`, '-h', directory],
    /^never$/,
    (line) => {
      const [, connection = '', client, what, value] =
        /^((?:\[::ffff:)?([\d.]+)\]?:\d+): ?(url|response|closed):?(.*)$/.exec(line) ?? [];
      const done = asked.get(connection);
      if (what === 'url') asked.set(connection, { client, path: value });
      if (what === 'response' && done !== undefined) done.status = Number(value);
      if (what === 'closed') log('info', 'http.done', { ...done });
    },
  );
  // busybox does not signal readiness, but it is listening before dnsmasq's first reply.
  begun.catch((error: unknown) => end(errorMessage(error)));
}

/** Receives initramfs and agent reports like farm serve. */
function startCollector(): Promise<void> {
  const stages = new Map<string, Stage>();
  const server = createServer(async (request, response) => {
    const node = settings.machines.find(({ address }) => address === request.socket.remoteAddress);
    const url = new URL(request.url ?? '/', 'http://peer');
    const chunks: Buffer[] = await request.toArray();
    let status = 200;
    if (node === undefined) status = 403;
    else if (url.pathname === '/stage') {
      log('info', 'node.stage', {
        node: node.name,
        stage: url.searchParams.get('stage'),
        detail: url.searchParams.get('detail'),
      });
    } else if (url.pathname === reportPath) {
      const report = readReport(JSON.parse(Buffer.concat(chunks).toString()));
      if (report.id !== node.id || report.name !== node.name) status = 409;
      else if (stages.get(node.name) !== report.stage)
        log('info', 'node.stage', { node: node.name, stage: report.stage, detail: report.system });
      if (report.takesJobs === true) log('info', 'node.takes-jobs', { node: node.name });
      stages.set(node.name, report.stage);
    } else status = 404;
    response.writeHead(status).end('noted\n');
  });
  return new Promise((resolve, reject) => {
    server.on('error', reject).listen(80, settings.address, () => resolve());
  });
}

for (const signal of ['SIGTERM', 'SIGINT'] as const) process.on(signal, () => end());
try {
  if (settings.http !== undefined) startHttpd(settings.http);
  await Promise.all([startCollector(), startGanesha(), startDnsmasq()]);
  log('info', 'serve.ready', { pid: process.pid });
} catch (error) {
  end(errorMessage(error));
}
