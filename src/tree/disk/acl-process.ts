// Runs helpers/read-acl.pl, because Node.js has no getxattr(2). Requests are synchronous, like all calls of a tree.
import { type ChildProcess, spawn } from 'node:child_process';
import { readlinkSync, readSync, writeSync } from 'node:fs';
import { Socket } from 'node:net';
import { systemCode } from '../../base/errors.ts';
import { perlProgram } from '../../base/perl.ts';
import program from '../../helpers/read-acl.pl' with { type: 'text' };
import { xattrCalls } from './xattr-calls.ts';

/** A request blocks its thread for at most this long. It must outlast the start of Perl on a busy machine. */
const timeoutMs = 20_000;
/** After a failure, requests fail at once for this long, so that they do not each start a process. */
const retryDelayMs = 1000;

interface AclReply {
  readonly errno: number;
  readonly data: Buffer;
}

export class AclProcess {
  private child: ChildProcess | undefined;
  private failure: { readonly error: unknown; readonly untilMs: number } | undefined;
  private readonly buffer = Buffer.alloc(4096);
  /** Our pid as /proc knows it, which differs from `process.pid` in some containers. */
  private ownPid: string | undefined;

  /** Asks about the object behind `fd`. Throws if the process cannot be started or does not answer. */
  request(kind: 'access' | 'default' | 'rights', fd: number, ids: readonly number[] = []): AclReply {
    if (this.failure !== undefined && performance.now() < this.failure.untilMs) throw this.failure.error;
    this.ownPid ??= readlinkSync('/proc/self');
    const wasRunning = this.child !== undefined;
    try {
      this.child ??= start();
      writeSync(descriptorOf(this.child.stdin), `${kind} /proc/${this.ownPid}/fd/${fd} ${ids.join(' ')}\n`);
      // A request that goes to an NFS server waits as long as that is away, like every other call on a hard mount.
      const line = this.readLine(
        descriptorOf(this.child.stdout),
        kind === 'rights' ? Number.POSITIVE_INFINITY : timeoutMs,
      );
      const [errno, hex = ''] = line.split(' ');
      return { errno: Number(errno), data: Buffer.from(hex, 'hex') };
    } catch (error) {
      this.stop();
      if (wasRunning) return this.request(kind, fd, ids); // It may have been killed since the last request.
      this.failure = { error, untilMs: performance.now() + retryDelayMs };
      throw error;
    }
  }

  /** Ends the process. The next request starts another. */
  stop(): void {
    this.child?.kill('SIGKILL');
    this.child = undefined;
  }

  private readLine(fd: number, limitMs: number): string {
    const startMs = performance.now();
    let line = '';
    // Not a constant of the module: the startup snapshot of the agent should hold no shared memory.
    const sleeper = new Int32Array(new SharedArrayBuffer(4));
    while (!line.endsWith('\n')) {
      const waitedMs = performance.now() - startMs;
      Atomics.wait(sleeper, 0, 0, Math.min(0.01 + waitedMs / 4, 50));
      try {
        const count = readSync(fd, this.buffer);
        if (count === 0) throw new Error('perl has exited');
        line += this.buffer.toString('latin1', 0, count);
      } catch (error) {
        if (systemCode(error) !== 'EAGAIN') throw error;
        if (waitedMs > limitMs) throw new Error(`perl has not answered for ${limitMs / 1000} s`);
      }
    }
    return line.slice(0, -1);
  }
}

function start(): ChildProcess {
  const child = spawn('perl', ['-e', perlProgram(program), '--', xattrCalls.get], {
    cwd: '/',
    env: { PATH: process.env['PATH'] },
    stdio: ['pipe', 'pipe', 'ignore'],
  });
  // These events come too late for a synchronous caller, who sees the same failures as a missing pid or a closed pipe.
  for (const emitter of [child, child.stdin, child.stdout]) emitter?.on('error', () => {});
  if (child.pid === undefined) throw new Error('perl cannot be started');
  child.unref();
  for (const pipe of [child.stdin, child.stdout]) if (pipe instanceof Socket) pipe.unref();
  return child;
}

/** Returns the non-blocking descriptor of a child's pipe, for which Node.js has no public property. */
function descriptorOf(pipe: object | null): number {
  const fd: unknown = Reflect.get(pipe ?? {}, '_handle')?.fd;
  if (typeof fd !== 'number' || fd < 0) throw new Error('the pipe to perl is closed');
  return fd;
}
