// A farm whose two nodes have the PAM, login, su, passwd and sshd of the image, without an emulator: the server and the
// nodes are namespaces. There is no NFS, so `updateFiles` copies the overlays to the nodes.
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, vi } from 'vitest';
import { builtinOverlays } from '../../src/cli/package.ts';
import { tagClient } from '../../src/config/farm.ts';
import { Images } from '../../src/image-store/images.ts';
import { LiveFarm } from '../../src/overlays/live.ts';
import { inside, ip, type Line, makeSpaces, removeNamespaces } from '../interop/support/namespaces.ts';
import { command, farm, makeFarm, top } from './farm-under-test.ts';
import { setInFarm } from './native-queue.ts';
import { overlayArchive } from './overlay-archives.ts';

export const nodeAddresses = { n1: '10.11.0.11', n2: '10.11.0.12' } as const;
export type PamNode = keyof typeof nodeAddresses;
const pamNodes = ['n1', 'n2'] as const;

export interface Dialog {
  readonly screen: string;
  readonly status: number;
}

const env = { PATH: '/usr/sbin:/usr/bin', SHELL: '/bin/sh', TERM: 'dumb' };
const startTimeout = { timeout: 120_000 };

export class PamFarm {
  readonly directory: string;
  /** The server's log. */
  log = '';
  private readonly prefix = `fp${process.pid}`;
  private readonly images: Images;
  private readonly nodes = new Map<PamNode, ChildProcess>();
  private server: ChildProcess | undefined;

  constructor(name: string, settings: Readonly<Record<string, unknown>>) {
    this.directory = makeFarm(name);
    this.images = new Images(this.directory, []);
    for (const [key, value] of Object.entries(settings)) setInFarm(this.directory, [key], value);
    farm(this.directory, 'add-node', '52:54:00:bb:00:01', '52:54:00:bb:00:02');
    makeSpaces(['server', ...pamNodes].map((each) => this.space(each)));
    const server = ['-n', this.space('server')];
    ip(...server, 'link', 'add', 'farm0', 'up', 'type', 'bridge');
    ip(...server, 'address', 'add', '10.11.0.1/24', 'dev', 'farm0');
    for (const node of pamNodes) {
      const peer = ['peer', 'name', 'eth0', 'netns', this.space(node)];
      ip(...server, 'link', 'add', node, 'up', 'master', 'farm0', 'type', 'veth', ...peer);
      ip('-n', this.space(node), 'address', 'add', `${nodeAddresses[node]}/24`, 'dev', 'eth0');
      ip('-n', this.space(node), 'link', 'set', 'eth0', 'up');
    }
  }

  space(name: string): string {
    return `${this.prefix}-${name}`;
  }

  async startServer(): Promise<void> {
    const words = [process.execPath, command, '-C', this.directory, 'serve', '--only', 'http', '--log-format', 'json'];
    const before = this.events('serve.ready').length;
    this.server = spawn('nsenter', [`--net=/run/netns/${this.space('server')}`, ...words]);
    for (const stream of [this.server.stdout, this.server.stderr])
      stream?.on('data', (chunk) => {
        this.log += chunk;
      });
    await vi.waitFor(() => expect(this.events('serve.ready'), this.log).toHaveLength(before + 1), startTimeout);
  }

  async stopServer(): Promise<void> {
    await end(this.server, 'SIGTERM');
  }

  events(name: string): readonly Line[] {
    const lines = this.log.split('\n').slice(0, -1);
    return lines.filter((line) => line.includes(`"event":"${name}"`)).map((line) => JSON.parse(line));
  }

  /** Does in each node's namespace what the initramfs of a sealed farm does. */
  async openTunnels(): Promise<void> {
    const script = /* sh */ `
      link=$1
      wireguard-go "$link" >/dev/null 2>&1
      server=$(curl -sSf http://10.11.0.1/tunnel/key | tr a-f A-F | basenc --base16 -d | base64)
      wg genkey | wg set "$link" private-key /dev/stdin listen-port 51900 \\
        peer "$server" endpoint 10.11.0.1:51900 allowed-ips 198.19.0.1/32
      ip link set "$link" up
      ip route add 198.19.0.1 dev "$link" src "$2"
      curl -sSf -d "$(wg show "$link" public-key | base64 -d | od -An -v -tx1 | tr -d ' \\n')" http://10.11.0.1/tunnel
    `;
    for (const node of pamNodes) {
      const words = ['-ec', script, 'sh', this.space(node), nodeAddresses[node]];
      expect(await inside(this.space(node), 'sh', words)).toBe('registered\n\nstatus 0\n');
    }
  }

  async boot(server: string): Promise<void> {
    const archives = this.archives();
    const boots = pamNodes.map(async (node) => {
      const archive = join(this.directory, `${node}.tar`);
      writeFileSync(archive, archives(node));
      const unshare = ['unshare', '--mount', '--pid', '--fork', '--kill-child'];
      const script = [join(top, 'test/support/pam-node.sh'), this.directory, archive, server];
      const child = spawn('nsenter', [`--net=/run/netns/${this.space(node)}`, ...unshare, ...script], { env });
      this.nodes.set(node, child);
      let output = '';
      child.stderr.on('data', (chunk) => {
        output += chunk;
      });
      await vi.waitFor(() => expect(output).toContain('Server listening'), startTimeout);
    });
    await Promise.all(boots);
  }

  updateFiles(): void {
    const archives = this.archives();
    for (const node of pamNodes)
      execFileSync('nsenter', [...this.enter(node), 'tar', '-xzpf', '-', '-C', '/'], { input: archives(node), env });
  }

  private archives(): (name: PamNode) => Buffer {
    const live = new LiveFarm({ directory: this.directory, builtinOverlays, programFiles: [], log: () => {} });
    live.assertOverlaysValid();
    const { farm: config, overlay, byName } = live.published;
    this.images.replaceOverlay(overlay);
    const base = this.images.base(this.images.current('debian-13')!)!;
    return (name) => overlayArchive(base, tagClient(config, byName.get(name)!));
  }

  /** Returns the options of nsenter(1) for a node. */
  private enter(node: PamNode): readonly string[] {
    const pid = this.nodes.get(node)?.pid;
    const init = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim();
    return ['--target', init, '--mount', '--pid', '--net'];
  }

  /** Runs a shell command as root of a node. */
  run(node: PamNode, line: string): string {
    return execFileSync('nsenter', [...this.enter(node), 'sh', '-c', line], { encoding: 'utf8', env }).trim();
  }

  /** Runs a command at a terminal of a node, and types an answer at each prompt for a password or of a shell. */
  async type(node: PamNode, line: string, answers: readonly string[]): Promise<Dialog> {
    const script = ['script', '-q', '-e', '-f', '-E', 'always', '-c', line, '/dev/null'];
    const child = spawn('nsenter', [...this.enter(node), ...script], { env, timeout: 100_000 });
    let screen = '';
    let typed = 0;
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      screen += text;
      const asked = screen.match(/password: |(?<!Last) login: |\$ /gi)?.length ?? 0;
      for (; typed < asked; typed++) child.stdin.write(typed < answers.length ? `${answers[typed]}\r` : '\x04');
    });
    const [status] = await once(child, 'close');
    return { screen: screen.replaceAll('\r', ''), status };
  }

  async close(): Promise<void> {
    await Promise.all([...this.nodes.values()].map((child) => end(child, 'SIGKILL')));
    await this.stopServer();
    removeNamespaces(['server', ...pamNodes].map((each) => this.space(each)));
  }
}

async function end(child: ChildProcess | undefined, signal: NodeJS.Signals): Promise<void> {
  if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
  child.kill(signal);
  await once(child, 'exit');
}

/** Returns a command line that runs `line` as a user, without PAM. */
export const as = (user: string, line: string): string =>
  `setpriv --reuid=${user} --regid=${user} --init-groups ${line}`;
