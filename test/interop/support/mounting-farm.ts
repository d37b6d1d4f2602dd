// A served farm in a mount and network namespace of its own, where tests mount disks under it. The test is node n1, and
// keeps its file handles as Linux does. Needs root.
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { expect } from 'vitest';
import type { FarmStatus, StatusProblem } from '../../../src/nodes/machines/status.ts';
import { command } from '../../support/farm-under-test.ts';
import { makeImage } from '../../support/made-image.ts';
import { Nfs3Client } from '../../support/nfs3-client.ts';
import { exchangeOver, type TcpExchange } from '../../support/rpc-client.ts';
import { makeSmallFarm } from '../../support/small-farm.ts';
import { bundle } from './namespaces.ts';

export const soon = { timeout: 60_000, interval: 200 };

/** `disk NAME` makes an ext4 disk and mounts it at NAME. `unplug DIRECTORY` shuts its file system down. */
const functions = /* sh */ `set -e
  disk() { mke2fs -qF -t ext4 -m 0 "$1.img" 32M >/dev/null; mkdir -p "$1"; mount -o loop "$1.img" "$1"; }
  unplug() { sync -f "$1"; perl -e 'open my $d, "<", shift or die; ioctl $d, 0x8004587d, my $how = pack "L", 1 or die' "$1"; }`;

export class MountingFarm {
  readonly top = mkdtempSync(join(tmpdir(), 'farm-mounts-'));
  readonly directory = join(this.top, 'lab');
  /** The names of the logged events. */
  readonly events: string[] = [];
  bootPath = '';
  private bridge: ChildProcess | undefined;
  private server: ChildProcess | undefined;
  private connection: Promise<TcpExchange> | undefined;

  /** Connects again after the server has closed the connection. */
  readonly nfs = new Nfs3Client(async (message) => {
    this.connection ??= Promise.resolve(exchangeOver(connect(join(this.top, 'nfs.sock'))));
    const { exchange, socket } = await this.connection;
    if (!socket.destroyed) return exchange(message);
    this.connection = undefined;
    throw new Error('connection closed');
  });

  /** `settings` are further lines of farm.yaml, and `ofNode` further keys of n1. */
  async build(settings: readonly string[] = ['reserve: 0'], ofNode = ''): Promise<void> {
    const version = await makeImage(join(this.directory, 'images'), { name: 'debian-13', files: { 'etc/issue': 'x' } });
    this.bootPath = `/debian-13/${version}`;
    makeSmallFarm(this.directory, [
      'name: lab',
      'sealed: false',
      'networks: { main: { interface: lo, address: 10.11.0.1/24 } }',
      'profiles: { default: { root_access: { privileged: false }, shared: [{ path: /home, squash: none, privileged: false }] } }',
      `nodes: { n1: { id: 1, mac: "52:54:00:00:01:01", ip: 10.11.0.11${ofNode} } }`,
      ...settings,
    ]);
    const program = join(this.top, 'bridge.mjs');
    await bundle(new URL('mounting-farm-bridge.ts', import.meta.url), program);
    const bridge = spawn('unshare', ['--mount', '--net', process.execPath, program, join(this.top, 'nfs.sock')]);
    this.bridge = bridge;
    await once(bridge.stdout, 'data');
    await this.sh('ip link set lo up; ip address add 10.11.0.1/24 dev lo; mkdir -p lab/shared/home lab/state/private');
  }

  private inside(...words: readonly string[]): string[] {
    return ['--target', String(this.bridge?.pid), '--mount', '--net', ...words];
  }

  /** Runs a script beside the farm `lab`, and returns its output. Rejects if it fails. */
  async sh(script: string): Promise<string> {
    const whole = `${functions}\ncd ${this.top}; farm() { ${process.execPath} ${command} -C lab "$@"; }\n${script}`;
    return (await promisify(execFile)('nsenter', this.inside('sh', '-c', whole))).stdout;
  }

  async serve(): Promise<void> {
    const serve = [command, '-C', this.directory, 'serve', '--only', 'nfs,http', '--log-format', 'json'];
    const server = spawn('nsenter', this.inside(process.execPath, ...serve), { stdio: ['ignore', 'pipe', 'inherit'] });
    this.server = server;
    this.connection = undefined;
    await new Promise<void>((resolve, reject) => {
      server.once('exit', () => reject(new Error(`farm serve has ended: ${this.events.join(' ')}`)));
      createInterface({ input: server.stdout }).on('line', (line) => {
        this.events.push(JSON.parse(line).event);
        if (this.events.at(-1) === 'serve.ready') resolve();
      });
    });
  }

  /** Returns the problems that `farm status` gets from the server. */
  async problems(): Promise<readonly StatusProblem[]> {
    const text = await this.sh('curl -sS --unix-socket lab/state/control.sock http://farm/status');
    return (JSON.parse(text) as FarmStatus).problems ?? [];
  }

  /** Waits for a problem, and returns it. */
  async problem(reason: RegExp): Promise<StatusProblem | undefined> {
    const find = async () => (await this.problems()).find((each) => reason.test(each.reason));
    await expect.poll(find, soon).toBeDefined();
    return find();
  }

  async expectNoProblems(): Promise<void> {
    await expect.poll(() => this.problems(), soon).toEqual([]);
  }

  async stop(): Promise<void> {
    await end(this.server);
  }

  /** The mounts and their loop devices end with the namespace. */
  async remove(): Promise<void> {
    await this.stop();
    await end(this.bridge);
    rmSync(this.top, { recursive: true, force: true });
  }
}

async function end(child: ChildProcess | undefined): Promise<void> {
  if (child?.kill() === true) await once(child, 'exit');
}
