// Supervises a Perl helper that holds a resource Node.js cannot open, such as a raw socket. Restarts it with
// exponential backoff.

import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { constants } from 'node:os';
import type { Readable, Writable } from 'node:stream';
import { errorMessage, FarmError } from './errors.ts';
import { installCommand } from './installed/packages.ts';

/** Backoff range: recovers quickly from a brief failure, while a lasting one costs a process every 30 s. */
const minRetryMs = 1_000;
const maxRetryMs = 30_000;

/** Uptime after which the backoff is reset. */
const backoffResetMs = 60_000;

/** Time between closing the child's stdin and killing it. */
const exitTimeoutMs = 2_000;

export interface SupervisedChildOptions {
  /** Perl source. Must exit when stdin closes, and use errno as its exit status. */
  readonly program: string;
  readonly args: readonly string[];
  /** Returns an error if starting the child is bound to fail. */
  readonly precheck?: () => FarmError | undefined;
  /** Reads the child's output and calls `opened` once its socket is open. */
  readonly listen: (output: Readable, opened: () => void) => void;
  /** Builds the error for `code`, an errno name or a description of the exit. */
  readonly errorOf: (code: string) => FarmError;
  /** Called when the child exits. */
  readonly onEnd: () => void;
  /** Called when the child exits or fails to start. */
  readonly onLost: (error: FarmError, retryMilliseconds: number) => void;
}

export class SupervisedChild {
  /** Settles after the first try. No callback runs before the constructor returns. */
  readonly tried: Promise<void>;
  private readonly options: SupervisedChildOptions;
  private child: ChildProcessByStdio<Writable, Readable, null> | undefined;
  private isOpen = false;
  private ended: Promise<void> = Promise.resolve();
  private isClosed = false;
  private timer: NodeJS.Timeout | undefined;
  private retry = minRetryMs;

  constructor(options: SupervisedChildOptions) {
    this.options = options;
    this.tried = this.open();
  }

  /** The child's stdin; undefined unless its socket is open. */
  get input(): Writable | undefined {
    return this.isOpen ? this.child?.stdin : undefined;
  }

  /** Resolves when the child has opened its socket or exited. */
  private async open(): Promise<void> {
    await undefined; // so that the caller has the instance before the first callback
    if (this.isClosed) return;
    const { program, args, precheck, listen, errorOf, onEnd } = this.options;
    const precheckError = precheck?.();
    if (precheckError !== undefined) {
      this.scheduleRestart(precheckError, 0);
      return;
    }
    const child = spawn('perl', ['-e', program, '--', ...args], { stdio: ['pipe', 'pipe', 'ignore'] });
    this.child = child;
    child.stdin.on('error', () => {}); // reported by the exit handler
    await new Promise<void>((settle) => {
      let openedAt: number | undefined;
      listen(child.stdout, () => {
        openedAt = performance.now();
        this.isOpen = true;
        settle();
      });
      this.ended = new Promise((resolve) => {
        const end = (error: FarmError): void => {
          this.child = undefined;
          this.isOpen = false;
          onEnd();
          this.scheduleRestart(error, openedAt === undefined ? 0 : performance.now() - openedAt);
          settle();
          resolve();
        };
        child.once('error', (error) => {
          if (child.pid === undefined)
            end(
              new FarmError(
                'program.missing',
                `perl did not start (${errorMessage(error)})`,
                installCommand('perl-base'),
                error,
              ),
            );
        });
        child.once('close', (status, signal) => {
          if (child.pid !== undefined) end(errorOf(describeExit(status ?? signal)));
        });
      });
    });
  }

  private scheduleRestart(error: FarmError, uptimeMs: number): void {
    if (this.isClosed) return;
    if (uptimeMs >= backoffResetMs) this.retry = minRetryMs;
    const retry = this.retry;
    this.retry = Math.min(maxRetryMs, retry * 2);
    this.timer = setTimeout(() => void this.open(), retry);
    this.options.onLost(error, retry);
  }

  /** May be called twice. */
  async close(): Promise<void> {
    this.isClosed = true;
    this.isOpen = false;
    clearTimeout(this.timer);
    const { child } = this;
    child?.stdin.end();
    const killTimer = setTimeout(() => child?.kill('SIGKILL'), exitTimeoutMs);
    await this.ended;
    clearTimeout(killTimer);
  }
}

function describeExit(status: number | string | null): string {
  return Object.entries(constants.errno).find(([, value]) => value === status)?.[0] ?? `perl exited with ${status}`;
}
