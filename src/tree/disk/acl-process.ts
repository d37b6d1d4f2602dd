// Runs helpers/read-acl.pl, because Node.js has no getxattr(2). Requests are synchronous, like all tree operations.
import { type ChildProcess, spawn } from 'node:child_process';
import { readlinkSync, readSync, writeSync } from 'node:fs';
import { Socket } from 'node:net';
import { systemCode } from '../../base/errors.ts';
import { perlProgram } from '../../base/perl.ts';
import program from '../../helpers/read-acl.pl' with { type: 'text' };
import { xattrCalls } from './xattr-calls.ts';

/** Maximum time that a request blocks its thread. Must exceed Perl's startup time on a busy machine. */
const timeoutMs = 20_000;
/** After a failure, requests fail immediately for this long instead of each spawning a process. */
const retryDelayMs = 1000;

interface AclReply {
  readonly errno: number;
  readonly data: Buffer;
}

export class AclProcess {
  private child: ChildProcess | undefined;
  private failure: { readonly error: unknown; readonly untilMs: number } | undefined;
  private readonly buffer = Buffer.alloc(4096);
  /** Our PID as seen in /proc, which differs from `process.pid` in some containers. */
  private ownPid: string | undefined;

  /** Queries the ACL or permissions of `fd`. Throws if the helper cannot be started or does not reply. */
  request(kind: 'access' | 'default' | 'rights', fd: number, ids: readonly number[] = []): AclReply {
    if (this.failure !== undefined && performance.now() < this.failure.untilMs) throw this.failure.error;
    this.ownPid ??= readlinkSync('/proc/self');
    const wasRunning = this.child !== undefined;
    try {
      this.child ??= start();
      writeSync(descriptorOf(this.child.stdin), `${kind} /proc/${this.ownPid}/fd/${fd} ${ids.join(' ')}\n`);
      // Requests that go to an NFS server block until it is reachable, like any call on a hard mount.
      const line = this.readLine(
        descriptorOf(this.child.stdout),
        kind === 'rights' ? Number.POSITIVE_INFINITY : timeoutMs,
      );
      const [errno, hex = ''] = line.split(' ');
      return { errno: Number(errno), data: Buffer.from(hex, 'hex') };
    } catch (error) {
      this.stop();
      if (wasRunning) return this.request(kind, fd, ids); // the helper may have been killed since the last request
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
    // Allocated here rather than at module level, to keep shared memory out of the agent's startup snapshot.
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
  // Error events arrive too late for synchronous callers, which detect failure by a missing PID or a closed pipe.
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
