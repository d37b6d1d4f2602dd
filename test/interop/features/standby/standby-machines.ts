// Servers on a switch, in namespaces: each has its own /srv, units and sshd, and a systemctl that only takes notes.

import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { vi } from 'vitest';
import { isInstalled } from '../../../../src/base/processes.ts';
import { ip, makeSpaces, removeNamespaces } from '../../support/namespaces.ts';

export const project = fileURLToPath(new URL('../../../..', import.meta.url));
export const patiently = { timeout: 45_000 };

/** Returns the directory of a restic that restores in place, which Debian 12 lacks, if there is a way to get one. */
export function recentRestic(): string {
  if (execFileSync('restic', ['restore', '--help']).includes('--overwrite')) return '/usr/bin';
  if (!isInstalled('micromamba')) return '/usr/bin';
  const prefix = join(project, '.farm', 'restic');
  if (!existsSync(join(prefix, 'bin', 'restic')))
    execFileSync('micromamba', ['create', '-yq', '--prefix', prefix, '--channel', 'conda-forge', 'restic=0.18']);
  return join(prefix, 'bin');
}

const systemctl = /* sh */ `#!/bin/sh
echo "$*" >>/etc/systemd/system/calls
case $1 in
  is-system-running) echo running ;;
  is-active) echo inactive ;;
esac
`;

export class Switch {
  readonly top = mkdtempSync(join(tmpdir(), 'farm-standby-'));
  readonly space = `sb${process.pid % 10_000}`;
  private readonly spaces = new Set([this.space]);

  constructor(hosts: Readonly<Record<string, string>>) {
    makeSpaces([this.space]);
    ip('-n', this.space, 'link', 'add', 'switch', 'up', 'type', 'bridge');
    const at = (name: string): string => join(this.top, name);
    for (const name of ['bin', 'ssh']) mkdirSync(at(name));
    symlinkSync(join(project, 'bin/farm'), at('bin/farm'));
    symlinkSync(process.execPath, at('bin/node'));
    writeFileSync(at('bin/systemctl'), systemctl, { mode: 0o755 });
    writeFileSync(at('passwd'), `root:*:0:0::${this.top}:/bin/sh\nsshd:*:100:65534::/run/sshd:/bin/false\n`);
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', at('key')]);
    writeFileSync(at('known'), `* ${readFileSync(at('key.pub'))}`);
    const names = Object.entries(hosts).map(([name, address]) => `Host ${name}\nHostName ${address}\n`);
    const common = `Host *\nIdentityFile ${at('key')}\nUserKnownHostsFile ${at('known')}\nKexAlgorithms curve25519-sha256\n`;
    writeFileSync(at('ssh/test.conf'), [...names, common].join(''), { mode: 0o644 });
  }

  /** Makes this program the `farm` of all servers. */
  useProgram(program: string): void {
    rmSync(join(this.top, 'bin/farm'));
    symlinkSync(program, join(this.top, 'bin/farm'));
  }

  /** Makes a machine's namespace. Its port has carrier, but is blocked until `forward`. */
  add(name: string, nic: string, addresses: readonly string[]): string {
    const space = `${this.space}${name}`;
    this.spaces.add(space);
    makeSpaces([space]);
    ip('-n', this.space, 'link', 'add', name, 'up', 'type', 'veth', 'peer', 'name', nic, 'netns', space);
    for (const address of addresses) ip('-n', space, 'address', 'add', `${address}/24`, 'dev', nic);
    ip('-n', space, 'link', 'set', nic, 'up');
    return space;
  }

  forward(name: string): void {
    ip('-n', this.space, 'link', 'set', name, 'master', 'switch');
  }

  cable(name: string, state: 'up' | 'down'): void {
    ip('-n', this.space, 'link', 'set', name, state);
  }

  cutPower(name: string): void {
    const space = `${this.space}${name}`;
    ip('-n', this.space, 'link', 'delete', name);
    spawnSync('kill', ['-KILL', ...ip('netns', 'pids', space).toString().trim().split('\n')]);
    removeNamespaces([space]);
    this.spaces.delete(space);
  }

  remove(): void {
    for (const space of [...this.spaces].slice(1)) this.cutPower(space.slice(this.space.length));
    removeNamespaces([this.space]);
    rmSync(this.top, { recursive: true, force: true, maxRetries: 5 });
  }
}

/** A running program, and what it has printed. */
export class Running {
  readonly child: ChildProcess;
  readonly ended: Promise<number | null>;
  output = '';

  constructor(command: string, args: readonly string[], env: NodeJS.ProcessEnv = process.env) {
    this.child = spawn(command, args, { env });
    for (const stream of [this.child.stdout, this.child.stderr])
      stream?.on('data', (text) => {
        this.output += text;
      });
    this.ended = once(this.child, 'close').then(([status]) => status);
  }

  async prints(text: string, times = 1): Promise<void> {
    await vi.waitFor(() => {
      if (this.output.split(text).length <= times) throw new Error(`no ${text} in:\n${this.output}`);
    }, patiently);
  }

  /** Returns the output, and a last line with the exit status. */
  async result(): Promise<string> {
    const status = await this.ended;
    return `${this.output}status ${status}`;
  }
}

export class Server {
  /** What the machine sees as /srv. */
  readonly disk: string;
  space = '';
  private readonly network: Switch;
  private readonly name: string;
  private readonly nic: string;
  private readonly path: string;
  private readonly units: string;
  private sshd: Running | undefined;

  constructor(network: Switch, name: string, options: { nic: string; restic?: string; disk?: string }) {
    this.network = network;
    this.name = name;
    this.nic = options.nic;
    this.disk = options.disk ?? join(network.top, `${name}-disk`);
    this.units = join(network.top, `${name}-units`);
    this.path = [join(network.top, 'bin'), options.restic ?? [], '/usr/sbin:/usr/bin:/sbin:/bin'].flat().join(':');
    for (const directory of [this.disk, this.units]) mkdirSync(directory, { recursive: true });
  }

  async boot(...addresses: readonly string[]): Promise<void> {
    const { top } = this.network;
    this.space = this.network.add(this.name, this.nic, addresses);
    const settings = [
      `HostKey ${top}/key`,
      `AuthorizedKeysFile ${top}/key.pub`,
      'StrictModes no',
      'PidFile none',
      `SetEnv PATH=${this.path}`,
      'Subsystem sftp internal-sftp',
    ];
    const script = /* sh */ `mount -t tmpfs -o mode=755 none /run && mkdir -m 755 /run/sshd &&
      mount --bind "$1/passwd" /etc/passwd && mount --bind "$1/ssh" /etc/ssh/ssh_config.d &&
      mount --bind "$2" /srv && mount --bind "$3" /etc/systemd/system && hostname "$4" && shift 4 &&
      exec /usr/sbin/sshd -D -e -f /dev/null "$@"`;
    const args = [top, this.disk, this.units, this.name, ...settings.flatMap((setting) => ['-o', setting])];
    this.sshd = new Running('ip', [
      'netns',
      'exec',
      this.space,
      'unshare',
      '--mount',
      '--uts',
      'sh',
      '-c',
      script,
      'sh',
      ...args,
    ]);
    await this.sshd.prints('Server listening');
  }

  start(command: string): Running {
    const enter = ['--target', String(this.sshd?.child.pid), '--net', '--mount', '--uts'];
    return new Running('nsenter', [...enter, 'sh', '-c', `exec ${command}`], { PATH: this.path });
  }

  run(command: string): Promise<string> {
    return this.start(command).result();
  }

  /** Starts what an installed unit would. */
  startUnit(name: string): Running {
    const [, command = ''] = /^ExecStart=(.*)$/m.exec(this.unitFile(name)) ?? [];
    return this.start(command);
  }

  /** `calls` has the arguments of each systemctl. */
  unitFile(name: string): string {
    return readFileSync(join(this.units, name), 'utf8');
  }

  at(path: string): string {
    return join(this.disk, 'lab', path);
  }

  put(path: string, text: string): void {
    mkdirSync(dirname(this.at(path)), { recursive: true });
    writeFileSync(this.at(path), text);
  }

  addresses(): readonly string[] {
    return (
      ip('-n', this.space, '-4', '-br', 'address', 'show', this.nic)
        .toString()
        .match(/10\.11\.0\.\d+/g) ?? []
    );
  }

  mac(): string {
    return /link\/ether (\S+)/.exec(ip('-n', this.space, 'link', 'show', this.nic).toString())?.[1] ?? '';
  }
}

/** Starts standby-node.ts, and returns a function that sends it a command. */
export function startNode(space: string, program: string, address: string): (...words: string[]) => Promise<unknown> {
  // Like a kernel's, its lock calls come from privileged ports.
  const ports = ['net.ipv4.ip_unprivileged_port_start=0', 'net.ipv4.ip_local_port_range=665 1023'];
  ip('netns', 'exec', space, 'sysctl', ...ports);
  const child = spawn('ip', ['netns', 'exec', space, process.execPath, program, address], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const answers = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return async (...words) => {
    child.stdin.write(`${JSON.stringify(words)}\n`);
    return JSON.parse((await answers.next()).value!);
  };
}
