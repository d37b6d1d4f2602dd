// A school without an emulator: the real server, and three PCs that are namespaces with this machine's programs under
// farm's files for them. n1 and n2 stand in the room `lab`, and n3 in `hall`. There is neither systemd nor NFS.
// Their router is also the rest of the world: the internet, a web proxy, and a telephone on n1's USB cable.
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { quoted } from '../../src/base/shell.ts';
import { builtinOverlays } from '../../src/cli/package.ts';
import { loadFarm } from '../../src/config/config.ts';
import { templateValues } from '../../src/overlays/values.ts';
import { renderOverlay } from '../../src/templating/render.ts';
import { readOverlaySources } from '../../src/templating/sources.ts';
import { runInProcess } from '../interop/support/in-process.ts';
import { ip, makeSpaces, removeNamespaces, ServiceProcess } from '../interop/support/namespaces.ts';
import { command, top } from './farm-under-test.ts';
import { initLab } from './new-farm.ts';

const pcs = ['n1', 'n2', 'n3'] as const;
export type Pc = (typeof pcs)[number];

export const addresses = {
  server: '10.11.0.1',
  n1: '10.11.0.11',
  n2: '10.11.0.12',
  n3: '10.11.0.13',
  proxy: '10.11.0.254',
  internet: '198.51.100.53',
  internet6: '2001:db8::53',
  telephone: '192.168.42.129',
} as const;

const people = `users:
  ann: { uid: 1500, teaches: [7a] }
  ben: { uid: 2001, class: 7a }
  cleo: { uid: 2002, class: 7a }
  dora: { uid: 2003, class: 9c }
groups:
  class-7a: { gid: 70000, class: 7a }
  class-9c: { gid: 70001, class: 9c }
veyon: true
`;

/** The files of the overlay that the PCs get. */
const wantedFiles =
  /^(usr\/lib\/farm\/|etc\/(userdb\/|pam\.d\/(farm-exam|lightdm$|common-(account|session-))|security\/))/;

/** Answers on every port that the tests use, and to a datagram with one every 20 ms for a while. */
const listeners = `
const [key, cert] = process.argv.slice(1).map((path) => fs.readFileSync(path));
const page = (request, response) => response.end('the page of ' + request.headers.host);
http.createServer(page).listen(80);
https.createServer({ key, cert }, page).listen(443);
for (const port of [22, 53, 631, 3128, 11400]) net.createServer((socket) => socket.on('error', () => {}).pipe(socket)).listen(port);
const udp = dgram.createSocket('udp4', (_, { port, address }) => {
  const timer = setInterval(() => udp.send('film', port, address), 20);
  setTimeout(() => clearInterval(timer), 120_000);
});
udp.bind(4000, () => console.log('ready'));
`;

const env = { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' };

export class SchoolPcs {
  /** overlayfs refuses an upper directory inside its lower one. */
  readonly scratch = mkdtempSync('/dev/shm/farm-school-');
  readonly directory = join(this.scratch, 'farm');
  private readonly roots = new Map<Pc, ChildProcess>();
  private readonly others: ChildProcess[] = [];
  private server: ServiceProcess | undefined;

  static async start(): Promise<SchoolPcs> {
    const school = new SchoolPcs();
    school.writeFarm();
    school.connect();
    await Promise.all([school.startServer(), school.startListeners()]);
    return school;
  }

  private space(name: string): string {
    return `school${process.pid}-${name}`;
  }

  private writeFarm(): void {
    mkdirSync(this.directory);
    initLab(this.directory, { interface: 'farm0', address: `${addresses.server}/24` });
    const nodes = pcs.map(
      (pc, at) =>
        `  ${pc}: { id: ${at + 1}, mac: "52:54:00:12:34:5${at}", ip: ${addresses[pc]}, room: ${pc === 'n3' ? 'hall' : 'lab'} }\n`,
    );
    const config = join(this.directory, 'farm.yaml');
    writeFileSync(config, readFileSync(config, 'utf8').replace('nodes: {}\n', `nodes:\n${nodes.join('')}`));
    appendFileSync(config, people);
  }

  private connect(): void {
    makeSpaces(['server', 'router', ...pcs].map((name) => this.space(name)));
    const run = (name: string, line: string) => ip('-n', this.space(name), ...line.split(' '));
    run('server', 'link add farm0 up type bridge');
    run('server', `address add ${addresses.server}/24 dev farm0`);
    for (const name of ['router', ...pcs] as const) {
      run('server', `link add ${name} up master farm0 type veth peer name eth0 netns ${this.space(name)}`);
      run(name, `address add ${addresses[name === 'router' ? 'proxy' : name]}/24 dev eth0`);
      run(name, 'link set eth0 up');
      if (name !== 'router') run(name, `route add default via ${addresses.proxy}`);
    }
    run('router', `address add ${addresses.internet}/32 dev lo`);
    run('router', `address add ${addresses.internet6}/64 dev eth0 nodad`);
    run('n1', 'address add 2001:db8::11/64 dev eth0 nodad');
    run('router', `link add usb0 up type veth peer name usb0 netns ${this.space('n1')}`);
    run('router', `address add ${addresses.telephone}/24 dev usb0`);
    run('n1', 'address add 192.168.42.2/24 dev usb0');
    run('n1', 'link set usb0 up');
  }

  private async startListeners(): Promise<void> {
    const files = ['key', 'cert'].map((name) => join(this.scratch, name));
    const request = ['req', '-x509', '-newkey', 'ed25519', '-nodes', '-subj', '/CN=test'];
    execFileSync('openssl', [...request, '-keyout', files[0]!, '-out', files[1]!], { stdio: 'ignore' });
    const started = ['router', ...pcs].map((name) =>
      spawn('ip', ['netns', 'exec', this.space(name), process.execPath, '-e', listeners, ...files], {
        stdio: ['ignore', 'pipe', 'inherit'],
      }),
    );
    this.others.push(...started);
    await Promise.all(started.map(({ stdout }) => once(stdout, 'data')));
  }

  async startServer(): Promise<void> {
    const words = ['-C', this.directory, 'serve', '--only', 'http', '--log-format', 'json'];
    this.server = new ServiceProcess(this.space('server'), command, words);
    await this.server.heard('serve.ready');
  }

  async stopServer(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    if (this.server === undefined || this.server.ended) return;
    this.server.child.kill(signal);
    await once(this.server.child, 'exit');
  }

  /** `files` are the image's. `prepare` is a script that may mount something below `root`. */
  async boot(pc: Pc, files: Readonly<Record<string, string>> = {}, prepare = ''): Promise<void> {
    const place = join(this.scratch, pc);
    rmSync(place, { recursive: true, force: true });
    const pathOf = (name: string): string => {
      mkdirSync(dirname(join(place, 'overlay', name)), { recursive: true });
      return join(place, 'overlay', name);
    };
    for (const [name, text] of Object.entries(files)) writeFileSync(pathOf(name), text, { mode: 0o755 });
    const values = templateValues(loadFarm(this.directory), Buffer.alloc(32), '');
    for (const { path, body, mode, isPrepended } of renderOverlay(readOverlaySources(builtinOverlays), values)) {
      if (!wantedFiles.test(path) || path.includes('$$')) continue;
      if (body.kind === 'symlink') symlinkSync(body.target, pathOf(path));
      else {
        const text = body.kind === 'bytes' ? body.bytes.toString() : readFileSync(body.path, 'utf8');
        writeFileSync(pathOf(path), `${text}${isPrepended ? (files[path] ?? '') : ''}`, { mode });
      }
    }
    const bootEnv = `mkdir root/run/farm; echo FARM_SERVER=${addresses.server} >root/run/farm/boot.env`;
    writeFileSync(join(place, 'prepare.sh'), `${bootEnv}\n${prepare}\n`);
    const unshare = ['unshare', '--mount', '--pid', '--ipc', '--fork', '--kill-child'];
    const script = ['sh', join(top, 'test/interop/features/guests/node.sh'), place];
    const root = spawn('nsenter', [`--net=/run/netns/${this.space(pc)}`, ...unshare, ...script], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    this.roots.set(pc, root);
    await once(root.stdout, 'data');
  }

  /** Starts a service of `Type=notify`, and resolves when it has said that it is ready. */
  async startService(pc: Pc, program: string): Promise<void> {
    const supervisor = /* perl */ `
      use Socket;
      socket my $socket, AF_UNIX, SOCK_DGRAM, 0 or die "$!\\n";
      $ENV{NOTIFY_SOCKET} = "/run/notify-$$";
      bind $socket, pack_sockaddr_un($ENV{NOTIFY_SOCKET}) or die "$!\\n";
      fork or exec @ARGV;
      sysread $socket, my $message, 100;
      print "$message\\n";`;
    const child = this.spawn(pc, `exec perl -e ${quoted(supervisor)} ${program}`);
    await once(child.stdout!, 'data');
  }

  async pullPlug(pc: Pc): Promise<void> {
    const root = this.roots.get(pc);
    if (root === undefined) return;
    this.roots.delete(pc);
    root.stdin?.end();
    await once(root, 'exit');
    ip('netns', 'exec', this.space(pc), 'nft', 'flush', 'ruleset');
  }

  private enter(pc: Pc, line: string): readonly string[] {
    const pid = this.roots.get(pc)?.pid;
    const init = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim();
    return ['-t', init, '-m', '-p', '-n', '-i', 'sh', '-c', line];
  }

  /** Starts a shell command as root of a PC. */
  spawn(pc: Pc, line: string): ChildProcess {
    return spawn('nsenter', this.enter(pc, line), { env, stdio: ['pipe', 'pipe', 'inherit'] });
  }

  /** Runs a shell command as root of a PC, and returns its output, whether or not it fails. */
  run(pc: Pc, line: string): string {
    const options = { env, encoding: 'utf8', timeout: 60_000 } as const;
    return spawnSync('nsenter', this.enter(pc, `exec 2>&1; ${line}`), options).stdout.trim();
  }

  farm(...words: readonly string[]) {
    return runInProcess(this.directory, ...words);
  }

  /** Returns those of `targets` (address/port) to which the server can connect. */
  reachedByServer(targets: readonly string[]): readonly string[] {
    const line = ['netns', 'exec', this.space('server'), 'sh', '-c', connections(targets)];
    return execFileSync('ip', line, { encoding: 'utf8' }).split('\n').filter(Boolean);
  }

  async close(): Promise<void> {
    await Promise.all([this.stopServer(), ...pcs.map((pc) => this.pullPlug(pc))]);
    for (const child of this.others) child.kill();
    removeNamespaces(['server', 'router', ...pcs].map((name) => this.space(name)));
    rmSync(this.scratch, { recursive: true });
  }
}

/** Returns a command line that prints those of `targets` (address/port) to which it can connect. */
export function connections(targets: readonly string[]): string {
  return targets.map((target) => `if bash -c ': </dev/tcp/${target}' 2>/dev/null; then echo ${target}; fi`).join('; ');
}

/** Returns a command line that runs `line` with a uid, without PAM. */
export function withUid(uid: number, line: string): string {
  return `exec setpriv --reuid=${uid} --regid=${uid} --clear-groups sh -c ${quoted(line)}`;
}
