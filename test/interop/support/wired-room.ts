// A farm in network namespaces: a server whose bridge br0 leads to two PCs, and one more host for other roles.
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { command } from '../../support/farm-under-test.ts';
import { makeImage } from '../../support/made-image.ts';
import { initLab } from '../../support/new-farm.ts';
import { inside, ip, type Line, makeSpaces, removeNamespaces } from './namespaces.ts';

export type Pc = 'n1' | 'n2';
export type Host = Pc | 'server' | 'other';

export const macs = { n1: '52:54:00:00:00:01', n2: '52:54:00:00:00:02' } as const;
export const addresses = { n1: '10.11.0.11', n2: '10.11.0.12' } as const;

/** Applies a lease, and prints it. */
const leaseScript = /* sh */ `#!/bin/sh
# shellcheck disable=SC2154 # udhcpc sets the variables of the lease

[ "$1" = bound ] || exit 0
ip -4 addr flush dev eth0
ip addr add "$ip/$mask" dev eth0
[ -z "$router" ] || ip route replace default via "$router"
echo "lease $ip, router $router, dns $dns"
`;

export class WiredRoom {
  readonly top = mkdtempSync(join(tmpdir(), 'farm-room-'));
  readonly directory = join(this.top, 'room');
  readonly spaces: Readonly<Record<Host, string>>;
  /** The log of the latest server. */
  events: Line[] = [];
  private server: ChildProcess | undefined;

  /** `tag` keeps the namespaces of test files apart. */
  constructor(tag: string) {
    const name = (host: Host): string => `${tag}${process.pid}${host}`;
    this.spaces = { server: name('server'), other: name('other'), n1: name('n1'), n2: name('n2') };
  }

  /** `networkKey` is one more line for the network in farm.yaml. */
  async build(networkKey = ''): Promise<void> {
    makeSpaces(Object.values(this.spaces));
    this.ip('server', 'link add br0 address 52:54:00:00:00:fe type bridge');
    this.ip('server', 'addr add 10.11.0.1/24 dev br0');
    this.ip('server', 'link set br0 up');
    for (const pc of ['n1', 'n2'] as const) {
      this.plugIn(pc);
      this.ip(pc, `link set eth0 address ${macs[pc]}`);
    }
    writeFileSync(join(this.top, 'lease'), leaseScript, { mode: 0o755 });
    writeFileSync(join(this.top, 'resolv.conf'), 'nameserver 198.51.100.53\n');
    initLab(this.directory, { name: 'room', interface: 'br0' });
    const nodes = (['n1', 'n2'] as const).map(
      (pc, index) => `  ${pc}: { id: ${index + 1}, mac: "${macs[pc]}", ip: ${addresses[pc]} }\n`,
    );
    this.edit('nodes: {}\n', `nodes:\n${nodes.join('')}`);
    this.edit('    interface: br0\n', `    interface: br0\n    ${networkKey}\n`);
    await makeImage(join(this.directory, 'images'), { name: 'debian-13', files: { 'etc/issue': 'Debian\n' } });
    mkdirSync(join(this.directory, 'shared/home'), { recursive: true });
    execFileSync('chmod', ['1777', join(this.directory, 'shared/home')]);
  }

  /** Connects a host's eth0 to the bridge. */
  plugIn(host: Host): void {
    this.ip('server', `link add ${host} type veth peer name eth0 netns ${this.spaces[host]}`);
    this.ip('server', `link set ${host} master br0 up`);
    this.ip(host, 'link set eth0 up');
  }

  ip(host: Host, words: string): void {
    ip('-n', this.spaces[host], ...words.split(' '));
  }

  /** Returns the output, followed by `status N`. */
  sh(host: Host, script: string): Promise<string> {
    return inside(this.spaces[host], 'sh', ['-c', script]);
  }

  /** Starts a program that `remove` ends. */
  start(host: Host, ...words: readonly string[]): ChildProcess {
    return spawn('ip', ['netns', 'exec', this.spaces[host], ...words], { stdio: 'ignore' });
  }

  /** Asks for an address as the initramfs does. */
  async lease(pc: Pc): Promise<string | undefined> {
    const output = await this.sh(
      pc,
      `busybox udhcpc -i eth0 -V farm-initramfs -f -n -q -t 20 -T 1 -s ${this.top}/lease`,
    );
    return /^lease (.*)$/m.exec(output)?.[1];
  }

  /** Runs a libnfs program. `URL/PATH` in `words` stands for that path on the server. */
  nfs(pc: Host, words: string, uid = 0): Promise<string> {
    const options = `nfsport=2049&mountport=2049&version=3&autoreconnect=0&uid=${uid}&gid=${uid}`;
    return this.sh(pc, words.replace(/URL(\S+)/, `'nfs://10.11.0.1$1?${options}'`));
  }

  farm(words: string): Promise<string> {
    return this.sh('server', `${process.execPath} ${command} -C ${this.directory} ${words}`);
  }

  edit(from: string, to: string): void {
    const path = join(this.directory, 'farm.yaml');
    writeFileSync(path, readFileSync(path, 'utf8').replace(from, to));
  }

  /** Starts `farm serve`, with a resolv.conf of its own. `program` is the command line that stands for `farm`. */
  async serve(program: readonly string[] = [process.execPath, command]): Promise<void> {
    const script = /* sh */ 'mount --bind "$0" /etc/resolv.conf && exec "$@"';
    const farm = [...program, '-C', this.directory, 'serve', '--log-format', 'json'];
    const words = ['netns', 'exec', this.spaces.server, 'sh', '-c', script, join(this.top, 'resolv.conf'), ...farm];
    const server = spawn('ip', words, { stdio: ['ignore', 'pipe', 'inherit'] });
    const events: Line[] = [];
    this.server = server;
    this.events = events;
    await new Promise<void>((resolve, reject) => {
      server.once('exit', () => reject(new Error(`farm serve has ended: ${JSON.stringify(events)}`)));
      createInterface({ input: server.stdout }).on('line', (line) => {
        events.push(JSON.parse(line));
        if (events.at(-1)?.event === 'serve.ready') resolve();
      });
    });
  }

  logged(event: string): readonly Line[] {
    return this.events.filter((line) => line.event === event);
  }

  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    const { server } = this;
    this.server = undefined;
    if (server?.kill(signal) === true) await once(server, 'exit');
  }

  async remove(): Promise<void> {
    await this.stop();
    removeNamespaces(Object.values(this.spaces));
    rmSync(this.top, { recursive: true, force: true });
  }
}
