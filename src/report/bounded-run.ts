// Runs a program that may hang or print without end, and returns what it has printed by then.
import { spawn } from 'node:child_process';
import { errorMessage, systemCode } from '../base/errors.ts';

const maxOutputLength = 1 << 20;

export interface Output {
  readonly stdout: string;
  readonly stderr: string;
  /** Undefined if the program has not ended by itself. */
  readonly status?: number | undefined;
  /** Why the program did not run to its end. */
  readonly failure?: string;
}

/** Settles at `deadline` even if the program cannot be killed, as when it waits for a disk. Never rejects. */
export function runUntil(deadline: AbortSignal, program: string, args: readonly string[]): Promise<Output> {
  const output = { stdout: '', stderr: '' };
  if (deadline.aborted) return Promise.resolve({ ...output, failure: 'the time was up before its turn' });
  return new Promise((resolve) => {
    const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'] });
    const end = (result: Pick<Output, 'status' | 'failure'>): void => {
      deadline.removeEventListener('abort', onDeadline);
      resolve({ ...output, ...result });
    };
    const abandon = (failure: string): void => {
      child.kill('SIGKILL');
      child.stdout.destroy();
      child.stderr.destroy();
      child.unref();
      end({ failure });
    };
    const onDeadline = (): void => abandon('it did not finish in time');
    deadline.addEventListener('abort', onDeadline);
    for (const stream of ['stdout', 'stderr'] as const) {
      child[stream].setEncoding('utf8').on('data', (chunk: string) => {
        output[stream] += chunk;
        if (output[stream].length > maxOutputLength) abandon('it printed too much');
      });
    }
    child.on('error', (error) =>
      end({ failure: systemCode(error) === 'ENOENT' ? `${program} is not installed` : errorMessage(error) }),
    );
    child.on('close', (status, signal) => end(status === null ? { failure: `it was ended by ${signal}` } : { status }));
  });
}
