// A real `farm serve` and machines on a switch, in network namespaces. The machines do with wg(8) what the initramfs does.
import { type ChildProcess, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { vi } from 'vitest';
import { run } from '../../../../src/base/processes.ts';
import { tunnelAddress, tunnelPort } from '../../../../src/cluster/tunnel.ts';
import { RecordReader } from '../../../../src/protocols/rpc/record.ts';
import { makeImage } from '../../../support/made-image.ts';
import { initLab } from '../../../support/new-farm.ts';
import { Nfs3Client } from '../../../support/nfs3-client.ts';
import { marked } from '../../../support/rpc-client.ts';
import type { SoftwareTpm } from '../../../support/software-tpm.ts';
import { ip, type Line, makeSpaces, removeNamespaces } from '../../support/namespaces.ts';

const command = fileURLToPath(new URL('../../../../bin/farm', import.meta.url));
export const serverAddress = '10.11.0.1';
const patiently = { timeout: 50_000 };

export class SealedFarm {
  readonly directory = mkdtempSync(join(tmpdir(), 'farm-sealed-'));
  readonly space = `seal${process.pid % 10_000}`;
  /** The log of the running server. */
  events: Line[] = [];
  version = '';
  private readonly spaces = [this.space];
  private readonly networkKeys: string;
  private server: ChildProcess | undefined;

  /** `networkKeys` are further keys of the network in farm.yaml. */
  constructor(networkKeys = 'dhcp: full') {
    this.networkKeys = networkKeys;
  }

  /** Creates the farm with this farm.yaml, less its network, and an image that also has `imageFiles`. */
  async create(config: string, imageFiles: Readonly<Record<string, string>> = {}): Promise<void> {
    makeSpaces([this.space]);
    // Without an address of its own, a bridge takes that of a port, and changes it as machines come and go.
    ip('-n', this.space, 'link', 'add', 'eth1', 'address', '02:00:00:00:00:01', 'type', 'bridge');
    ip('-n', this.space, 'address', 'add', `${serverAddress}/24`, 'dev', 'eth1');
    ip('-n', this.space, 'link', 'set', 'eth1', 'up');
    initLab(this.directory, { address: `${serverAddress}/24`, switches: {} });
    this.configure(config);
    const files = { 'etc/passwd': 'root:x:0:0::/root:/bin/sh\n', 'etc/issue': 'Debian\n', 'var/tmp/README': '' };
    this.version = await makeImage(join(this.directory, 'images'), {
      name: 'debian-13',
      files: { ...files, ...imageFiles },
    });
  }

  configure(config: string): void {
    const next = join(this.directory, 'next.yaml');
    const network = `{ interface: eth1, address: ${serverAddress}/24, ${this.networkKeys} }`;
    writeFileSync(next, `name: lab\nnetworks: { main: ${network} }\n${config}`);
    renameSync(next, join(this.directory, 'farm.yaml'));
  }

  async serve(...options: readonly string[]): Promise<void> {
    const args = ['netns', 'exec', this.space, command, '-C', this.directory, 'serve', '--log-format', 'json'];
    const child = spawn('ip', [...args, ...options], { stdio: ['ignore', 'pipe', 'inherit'] });
    this.server = child;
    this.events = [];
    createInterface({ input: child.stdout }).on('line', (line) => this.events.push(JSON.parse(line)));
    await this.heard('serve.ready');
  }

  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    const { server } = this;
    if (server?.kill(signal) === true) await once(server, 'exit');
    this.server = undefined;
  }

  /** Waits for an event, and removes it and all before it. */
  async heard(event: string): Promise<Line> {
    const line = await vi.waitFor(() => {
      const found = this.events.find((each) => each.event === event);
      if (found === undefined)
        throw new Error(`no ${event} after ${JSON.stringify(this.events.slice(-8), undefined, 1)}`);
      return found;
    }, patiently);
    this.events.splice(0, this.events.indexOf(line) + 1);
    return line;
  }

  /** Runs `farm` on the server. */
  async farm(...args: readonly string[]): Promise<string> {
    return (await run('ip', ['netns', 'exec', this.space, command, '-C', this.directory, ...args])).toString();
  }

  /** Plugs a machine into the switch. */
  plugIn(mac: string, address: string): Machine {
    const space = `${this.space}m${this.spaces.length}`;
    this.spaces.push(space);
    makeSpaces([space]);
    ip('-n', this.space, 'link', 'add', space, 'type', 'veth', 'peer', 'name', 'eth0', 'address', mac, 'netns', space);
    ip('-n', this.space, 'link', 'set', space, 'master', 'eth1', 'up');
    ip('-n', space, 'address', 'add', `${address}/24`, 'dev', 'eth0');
    ip('-n', space, 'link', 'set', 'eth0', 'up');
    return new Machine(space, address, () => ip('-n', this.space, 'neighbour', 'flush', 'all'));
  }

  text(path: string): string {
    return readFileSync(join(this.directory, path), 'utf8');
  }

  async remove(): Promise<void> {
    await this.stop();
    removeNamespaces(this.spaces);
    rmSync(this.directory, { recursive: true });
  }
}

export class Machine {
  /** Also the name of its WireGuard interface. */
  readonly space: string;
  readonly address: string;
  private readonly forgetNeighbours: () => void;

  constructor(space: string, address: string, forgetNeighbours: () => void) {
    this.space = space;
    this.address = address;
    this.forgetNeighbours = forgetNeighbours;
  }

  async run(program: string, args: readonly string[], input = ''): Promise<string> {
    return (await run('ip', ['netns', 'exec', this.space, program, ...args], { input })).toString().trim();
  }

  /** Returns the body of the response, whatever its status. */
  curl(url: string, ...options: readonly string[]): Promise<string> {
    return this.run('curl', ['--silent', '--show-error', '--noproxy', '*', '--max-time', '40', ...options, url]);
  }

  async askForAddress(vendor = 'farm-initramfs'): Promise<void> {
    await this.run('busybox', ['udhcpc', '-i', 'eth0', '-V', vendor, '-s', '/bin/true', '-fnq', '-t', '20', '-T', '1']);
  }

  /** Asks for an address and a tunnel, and returns the server's answer. */
  async boot(tpm?: SoftwareTpm, query = ''): Promise<string> {
    await this.askForAddress();
    return this.openTunnel(tpm, query);
  }

  async openTunnel(tpm?: SoftwareTpm, query = ''): Promise<string> {
    const nonce = (await this.curl(`${serverAddress}/boot-key`, '--data', '')).replace('sealed ', '');
    const serverKey = Buffer.from(await this.curl(`${serverAddress}/tunnel/key`), 'hex').toString('base64');
    const privateKey = await this.run('wg', ['genkey']);
    const key = Buffer.from(await this.run('wg', ['pubkey'], privateKey), 'base64').toString('hex');
    const quote = await tpm?.quote(createHash('sha256').update(`${nonce}${key}`).digest());
    const answer = await this.curl(`${serverAddress}/tunnel${query}`, '--data', [key, quote ?? []].flat().join(' '));
    if (answer !== 'registered') return answer;
    spawn('ip', ['netns', 'exec', this.space, 'wireguard-go', '--foreground', this.space], { stdio: 'ignore' });
    // wg would delete the socket if it came between bind and listen.
    await vi.waitFor(() => this.run('sh', ['-c', `ss -lx | grep -q /wireguard/${this.space}.sock`]), patiently);
    const peer = `peer ${serverKey} endpoint ${serverAddress}:${tunnelPort} allowed-ips ${tunnelAddress} persistent-keepalive 2`;
    await this.run(
      'sh',
      ['-c', `cat | wg set ${this.space} listen-port ${tunnelPort} private-key /dev/stdin ${peer}`],
      privateKey,
    );
    ip('-n', this.space, 'link', 'set', this.space, 'up');
    ip('-n', this.space, 'route', 'add', tunnelAddress, 'dev', this.space, 'src', this.address);
    return answer;
  }

  /** Returns a client on a privileged port, with a connection for each call. */
  nfs(server: string = tunnelAddress): Nfs3Client {
    return new Nfs3Client(async (message) => {
      const to = `TCP:${server}:2049,lowport,connect-timeout=${server === tunnelAddress ? 40 : 1}`;
      const socat = spawn('ip', ['netns', 'exec', this.space, 'socat', 'STDIO', to], {
        stdio: ['pipe', 'pipe', 'ignore'],
      });
      socat.stdin.on('error', () => {}).write(marked(message));
      const records = new RecordReader(2 ** 20);
      for await (const chunk of socat.stdout) {
        records.push(chunk);
        const reply = records.next();
        if (reply === undefined) continue;
        socat.kill();
        return reply;
      }
      throw new Error('no NFS server answers');
    });
  }

  /** Cuts the power. */
  unplug(): void {
    // A connection that is closing keeps a deleted namespace alive, and its NIC would go on answering.
    ip('-n', this.space, 'link', 'delete', 'eth0');
    removeNamespaces([this.space]);
    this.forgetNeighbours();
  }
}
