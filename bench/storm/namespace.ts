// Network namespaces that this process enters for a moment. A socket or child process stays where it was created, so
// one event loop can speak for a thousand PCs.
import { execFileSync } from 'node:child_process';
import { createSocket, type Socket as UdpSocket } from 'node:dgram';
import { once } from 'node:events';
import { fstatSync, openSync, readdirSync, readlinkSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { connect, type Socket, type TcpNetConnectOpts } from 'node:net';
import { join } from 'node:path';
import { systemCode } from '../../src/base/errors.ts';
import { run } from '../../src/base/processes.ts';
import { commandPath } from '../../src/cli/package.ts';

/** The functions of setns.c. */
export interface Setns {
  enter(fd: number): void;
  enterNew(): void;
}

/** Compiles setns.c into `directory` and loads it. */
export function loadSetns(directory: string): Setns {
  const source = join(commandPath, '../../bench/storm/setns.c');
  const addon = join(directory, 'setns.node');
  execFileSync('gcc', ['-Wall', '-Wextra', '-Werror', '-shared', '-fPIC', '-o', addon, source]);
  return createRequire(import.meta.url)(addon);
}

const openCurrent = (): number => openSync('/proc/thread-self/ns/net', 'r');

export class Namespace {
  private static homeFd: number | undefined;

  /** A name for ip(8). */
  readonly path: string;
  /** What /proc/PID/ns/net links to for its processes. */
  readonly id: string;
  private readonly setns: Setns;
  private readonly fd: number;
  private readonly homeFd: number;

  /** Creates a namespace, which lasts as long as this process. */
  constructor(setns: Setns) {
    Namespace.homeFd ??= openCurrent();
    this.homeFd = Namespace.homeFd;
    this.setns = setns;
    setns.enterNew();
    this.fd = openCurrent();
    setns.enter(this.homeFd);
    this.path = `/proc/${process.pid}/fd/${this.fd}`;
    this.id = `net:[${fstatSync(this.fd).ino}]`;
  }

  /** Runs the synchronous part of `work` in the namespace. */
  inside<Result>(work: () => Result): Result {
    this.setns.enter(this.fd);
    try {
      return work();
    } finally {
      this.setns.enter(this.homeFd);
    }
  }

  /** Also covers the callbacks that `work` queues with `process.nextTick`, where Node.js creates its sockets. */
  insideWithTicks<Result>(work: () => Result): Result {
    process.nextTick(() => this.setns.enter(this.fd));
    const result = this.inside(work);
    process.nextTick(() => this.setns.enter(this.homeFd));
    return result;
  }

  /** Requires a local address, since binding it fails in any other namespace. */
  connect(options: TcpNetConnectOpts & { readonly localAddress: string }): Socket {
    return this.insideWithTicks(() => connect(options));
  }

  async bindUdp(address: string, port: number): Promise<UdpSocket> {
    const socket = this.insideWithTicks(() => createSocket('udp4').bind(port, address));
    await once(socket, 'listening');
    return socket;
  }

  /** `name` is a path below /proc/sys/net. */
  sysctl(name: string, value: string): void {
    this.inside(() => writeFileSync(`/proc/sys/net/${name}`, value));
  }

  async batch(program: 'ip' | 'tc' | 'bridge', commands: readonly string[]): Promise<void> {
    await this.inside(() => run(program, ['-batch', '-'], { input: `${commands.join('\n')}\n` }));
  }
}

/** Lists the processes in these namespaces, like `ip netns pids`. */
export function processesIn(namespaces: readonly Namespace[]): number[] {
  const ids = new Set(namespaces.map(({ id }) => id));
  const pids = readdirSync('/proc').filter((name) => /^\d+$/.test(name));
  return pids.map(Number).filter((pid) => ids.has(unlessGone(() => readlinkSync(`/proc/${pid}/ns/net`)) ?? ''));
}

export function killProcessesIn(namespaces: readonly Namespace[]): number {
  const pids = processesIn(namespaces);
  for (const pid of pids) unlessGone(() => process.kill(pid, 'SIGKILL'));
  return pids.length;
}

/** Returns undefined if the process that `work` is about has exited. */
export function unlessGone<Result>(work: () => Result): Result | undefined {
  try {
    return work();
  } catch (error) {
    if (['ENOENT', 'ESRCH', 'EACCES'].includes(systemCode(error) ?? '')) return undefined;
    throw error;
  }
}
