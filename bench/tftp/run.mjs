// Compares farm's TFTP server with tftpd-hpa, atftpd, dnsmasq, npm tftp-server and a node:dgram baseline
// (dgram.mjs), using curl, atftp and busybox as clients. Downloads are verified, and servers not in PATH are
// skipped. Needs root, for a network namespace, because dnsmasq only serves port 69.
//
// Usage: node bench/tftp/run.mjs [--json] [--quick] [--smoke] [--pinned] [--only WORD] [--servers NAME,NAME]
// [--rounds N]
// --quick: small files
// --smoke: even smaller files, and only two cases
// --rounds N: the median of N downloads, alternating between servers
// NPM_TFTP=DIRECTORY: use the `tftp` package in DIRECTORY instead of tftp-server
import { execFile, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { cpus, tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { flag, number, readOptions } from '../../scripts/options.mjs';
import { bundle } from '../support/bundle.mjs';
import { enterOwnNamespaces } from '../support/namespaces.mjs';
import { prepare } from '../support/prepare.mjs';
import { isSmoke } from '../support/smoke.mjs';

const { values: options } = readOptions(import.meta.url, {
  only: { type: 'string', default: '' },
  servers: { type: 'string', default: '' },
  rounds: { type: 'string', default: '1', check: number },
  json: flag,
  quick: flag,
  pinned: flag,
  smoke: flag,
});

await prepare({ needsRoot: true, packages: ['atftp', 'busybox-static', 'curl', 'dnsmasq-base', 'iproute2'] });
enterOwnNamespaces();

const npmServer = fileURLToPath(new URL('npm.mjs', import.meta.url));
const dgramServer = fileURLToPath(new URL('dgram.mjs', import.meta.url));
const place = mkdtempSync(join(tmpdir(), 'farm-tftp-bench-'));
const root = join(place, 'root');
const run = promisify(execFile);
const environment = { ...process.env, PATH: [process.env['PATH'], '/usr/sbin', '/sbin'].join(delimiter) };

const { quick, only, servers: wantedServers } = options;
const rounds = Number(options.rounds);
const files = isSmoke
  ? { large: 1_000_000, small: 200_000 }
  : quick
    ? { large: 5_000_000, small: 500_000 }
    : { large: 100_000_000, small: 5_000_000 };
/** Download timeout in seconds. Generous, because smoke runs detect hangs, not slowness. */
const limit = 60;

/**
 * The servers, by name: `args` are those with which `program` serves `root` on a port. `farm` is the bundle of
 * farm.ts.
 * @type {Record<string, { program: string, args: (port: string, farm: string) => string[], fixedPort?: number }>}
 */
const servers = {
  farm: { program: process.execPath, args: (port, farm) => [farm, port, root] },
  'farm, one port': { program: process.execPath, args: (port, farm) => [farm, port, root, 'single'] },
  'tftpd-hpa': {
    program: 'in.tftpd',
    args: (port) => ['--foreground', '--user', 'root', '--address', `127.0.0.1:${port}`, '--secure', root],
  },
  atftpd: {
    program: 'atftpd',
    args: (port) => [
      '--daemon',
      '--no-fork',
      '--maxthread',
      '100',
      '--bind-address',
      '127.0.0.1',
      '--port',
      port,
      root,
    ],
  },
  dnsmasq: {
    program: 'dnsmasq',
    args: () => [
      '--keep-in-foreground',
      '--conf-file=/dev/null',
      '--port=0',
      '--user=root',
      '--log-facility=/dev/null',
      '--enable-tftp',
      `--tftp-root=${root}`,
      '--tftp-max=200',
    ],
    fixedPort: 69,
  },
  [process.env['NPM_TFTP'] === undefined ? 'npm tftp-server' : 'npm tftp']: {
    program: process.execPath,
    args: (port) => [npmServer, port, root],
  },
  'node:dgram': { program: process.execPath, args: (port) => [dgramServer, port, root] },
};

/** @typedef {(file: string, into: string, port: number) => string[]} Client The command that downloads a file. */

/** @returns {Client} */
const curl = (blksize) => (file, into, port) => [
  'curl',
  '-sS',
  '--tftp-blksize',
  blksize,
  '-o',
  into,
  `tftp://127.0.0.1:${port}/${file}`,
];
/** @returns {Client} */
const busybox = (blksize) => (file, into, port) => [
  'busybox',
  'tftp',
  '-g',
  '-b',
  blksize,
  '-r',
  file,
  '-l',
  into,
  '127.0.0.1',
  `${port}`,
];
/** @returns {Client} */
const atftp = (blksize, window) => (file, into, port) => {
  const options = ['--option', `blksize ${blksize}`, '--option', `windowsize ${window}`];
  return ['atftp', '-g', ...options, '-r', file, '-l', into, '127.0.0.1', `${port}`];
};
const settings = [1, 8, 32].flatMap((window) => [512, 1468, 8192].map((blksize) => ({ blksize, window })));
/** @type {{ name: string, client: Client, file: string, parallel?: number, loss?: number }[]} */
const tries = [
  ...settings.map(({ blksize, window }) => ({
    name: `1 x ${window === 1 ? 'curl' : 'atftp'}, ${blksize}, window ${window}`,
    client: window === 1 ? curl(`${blksize}`) : atftp(blksize, window),
    file: 'large',
  })),
  ...settings.map(({ blksize, window }) => ({
    name: `32 x ${window === 1 ? 'curl' : 'atftp'}, ${blksize}, window ${window}`,
    client: window === 1 ? curl(`${blksize}`) : atftp(blksize, window),
    file: 'small',
    parallel: 32,
  })),
  ...[512, 1468].map((blksize) => ({
    name: `1 x curl, ${blksize}, 1 % lost each way`,
    client: curl(`${blksize}`),
    file: 'small',
    loss: 0.01,
  })),
  { name: '1 x busybox, 1468, 1 % lost each way', client: busybox('1468'), file: 'small', loss: 0.01 },
];

async function freePort() {
  const socket = createSocket('udp4').bind(0, '127.0.0.1');
  await once(socket, 'listening');
  const { port } = socket.address();
  socket.close();
  await once(socket, 'close');
  return port;
}

async function isInstalled(program) {
  return run('sh', ['-c', `command -v "${program}"`], { env: environment }).then(
    () => true,
    () => false,
  );
}

/** CPU seconds of a process and its exited children (tftpd-hpa forks). */
function cpuSeconds(pid) {
  if (!existsSync(`/proc/${pid}/stat`)) return Number.NaN; // the server has exited, so the download will fail
  const fields = readFileSync(`/proc/${pid}/stat`, 'latin1')
    .replace(/^.*\) /s, '')
    .split(' ');
  return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) / 100;
}

/**
 * Gives server and client a core each, as on a network. Without this they sometimes share one, which makes some servers
 * twice as fast and others slower.
 */
const pinned = options.pinned;

async function pin(pid, isApart) {
  if (pinned) await run('taskset', ['-acp', isApart ? '0' : `0-${cpus().length - 1}`, `${pid}`]);
}

/** Returns MB/s and CPU seconds per GB, or undefined if a download failed, was corrupt or timed out. */
async function measure(attempt, port, pid) {
  const wanted = readFileSync(join(root, attempt.file));
  const isApart = attempt.parallel === undefined;
  await pin(pid, isApart);
  const cpu = cpuSeconds(pid);
  const started = performance.now();
  const downloads = Array.from({ length: attempt.parallel ?? 1 }, async (_, index) => {
    const into = join(place, `got${index}`);
    rmSync(into, { force: true });
    const prefix = pinned && isApart ? ['taskset', '-c', '1'] : [];
    await run('env', [...prefix, ...attempt.client(attempt.file, into, port)], {
      timeout: limit * 1000,
      env: environment,
    });
    return into;
  });
  const got = await Promise.allSettled(downloads);
  const seconds = (performance.now() - started) / 1000;
  const isRight = got.every(
    (download) => download.status === 'fulfilled' && readFileSync(download.value).equals(wanted),
  );
  const bytes = wanted.length * downloads.length;
  return isRight ? { speed: bytes / 1e6 / seconds, cpu: (cpuSeconds(pid) - cpu) / (bytes / 1e9), seconds } : undefined;
}

/** Returns separate medians of speed and CPU time, or undefined if a download failed. */
function median(results) {
  if (results.length < rounds) return undefined;
  const middle = (key) => results.map((result) => result[key]).sort((a, b) => a - b)[Math.floor(results.length / 2)];
  return { speed: middle('speed'), cpu: middle('cpu'), seconds: middle('seconds') };
}

chmodSync(place, 0o755); // atftpd drops privileges to user nobody
mkdirSync(root);
for (const [name, size] of Object.entries(files)) writeFileSync(join(root, name), randomBytes(size));
await run('ip', ['link', 'set', 'lo', 'up']);
// in.tftpd does not resolve even 127.0.0.1 on a machine that has no other address (AI_ADDRCONFIG).
await run('ip', ['link', 'add', 'bench0', 'type', 'veth', 'peer', 'name', 'bench1']);
await run('ip', ['address', 'add', '192.0.2.1/24', 'dev', 'bench0']);
await run('ip', ['link', 'set', 'bench0', 'up']);
const running = [];
try {
  const farm = await bundle('tftp/farm');
  const { lossyUdp, random } = /** @type {typeof import('./network.ts')} */ (
    await import(await bundle('tftp/network'))
  );
  for (const [name, { program, args, fixedPort }] of Object.entries(servers)) {
    if (wantedServers !== '' && !wantedServers.split(',').includes(name)) continue;
    if (program !== process.execPath && !(await isInstalled(program))) continue;
    const port = fixedPort ?? (await freePort());
    const child = spawn(program, args(`${port}`, farm), { env: environment, stdio: ['ignore', 'ignore', 'inherit'] });
    running.push({ name, port, child });
    // Wait for the server by retrying the first download until it succeeds.
    for (
      let attempt = 0;
      (await measure({ client: curl('512'), file: 'small' }, port, child.pid)) === undefined;
      attempt += 1
    ) {
      if (attempt === 20 || child.exitCode !== null) throw new Error(`${name} does not answer`);
    }
  }
  const results = [];
  const chosen = tries.filter(({ name }) => name.includes(only));
  for (const attempt of isSmoke
    ? chosen.filter(({ name }) => /^(1 x curl|32 x atftp), 1468, window/.test(name)).slice(0, 2)
    : chosen) {
    const row = { name: attempt.name };
    /** @type {{ speed: number, cpu: number, seconds: number }[][]} */
    const measured = running.map(() => []);
    for (let round = 0; round < rounds; round += 1) {
      for (const [index, { name, port, child }] of running.entries()) {
        const bad = attempt.loss === undefined ? undefined : await lossyUdp(port, attempt.loss, random(1));
        let result = await measure(attempt, bad?.port ?? port, child.pid);
        // Some servers drop a client that is starved on a busy machine.
        for (let again = 0; isSmoke && again < 2 && result === undefined; again += 1)
          result = await measure(attempt, bad?.port ?? port, child.pid);
        bad?.close();
        if (result !== undefined) measured[index]?.push(result);
        else if (isSmoke) throw new Error(`${name} has not delivered ${attempt.name} in ${limit} s`);
      }
    }
    for (const [index, { name }] of running.entries()) row[name] = median(measured[index] ?? []);
    results.push(row);
    if (!options.json)
      console.error(attempt.name, ...running.map(({ name }) => `${name}=${row[name]?.speed.toFixed(1) ?? 'failed'}`));
  }
  if (options.json) {
    console.log(JSON.stringify(results));
  } else {
    console.log(
      `TFTP on loopback, median of ${rounds}: MB/s (seconds of CPU a GB; how many times as fast farm is); Node ${process.version}`,
    );
    const show = (row, name) => {
      const value = row[name];
      if (value === undefined) return 'failed';
      const ratio =
        name.startsWith('farm') || row.farm === undefined ? '' : `; ${(row.farm.speed / value.speed).toFixed(2)}x`;
      return `${value.speed.toFixed(1)} (${value.cpu.toFixed(1)}${ratio})`;
    };
    console.table(
      Object.fromEntries(
        results.map((row) => [row.name, Object.fromEntries(running.map(({ name }) => [name, show(row, name)]))]),
      ),
    );
  }
} finally {
  for (const { child } of running) {
    if (child.exitCode !== null || child.signalCode !== null) continue;
    child.kill();
    await once(child, 'exit');
  }
  rmSync(place, { recursive: true });
}
