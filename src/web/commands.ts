// Runs farm commands for the API as child processes, so they behave as on the command line and never block a service.

import { execFile } from 'node:child_process';
import * as z from 'zod';
import { FarmError } from '../base/errors.ts';
import { readJson } from '../base/json/read.ts';
import { parser } from '../base/json/schemas.ts';
import { KeyedQueue } from '../base/serial-queue.ts';
import { nodeProgram } from '../host/node-program.ts';

const maxConcurrent = 4;
/** This is more than all teachers of a school send when a lesson begins. */
const maxPending = 256;
/** The wait for a command, which is long enough to power a whole rack on or off. */
const commandTimeoutMs = 300_000;
const maxOutputBytes = 2 * 1024 * 1024;
const exitError = 2;

export interface CommandOutput {
  readonly out: string;
  readonly errorText: string;
}

export class Commands {
  private readonly program: readonly string[];
  private readonly shutdown = new AbortController();
  private readonly byUser = new KeyedQueue();
  private readonly waiting: (() => void)[] = [];
  private running = 0;
  private pending = 0;

  /** `program`: Node.js arguments that run `farm` on this farm. */
  constructor(program: readonly string[]) {
    this.program = program;
  }

  /** Waits its turn, and returns the output. Throws `FarmError` `page.busy`, or `page.refused` with its message. */
  run(...args: readonly string[]): Promise<CommandOutput> {
    return this.admit(() => this.executeInTurn(args));
  }

  /** Like `run`, but after the user's earlier commands, so that she cannot keep all others waiting. */
  runFor(user: string, ...args: readonly string[]): Promise<CommandOutput> {
    return this.admit(() => this.byUser.run(user, () => this.executeInTurn(args)));
  }

  close(): void {
    this.shutdown.abort();
  }

  private async admit(command: () => Promise<CommandOutput>): Promise<CommandOutput> {
    if (this.pending >= maxPending)
      throw new FarmError(
        'page.busy',
        `the server is busy with ${maxPending} other commands from the web UI`,
        'try again in a minute',
      );
    this.pending += 1;
    try {
      return await command();
    } finally {
      this.pending -= 1;
    }
  }

  private async executeInTurn(args: readonly string[]): Promise<CommandOutput> {
    if (this.running < maxConcurrent) this.running += 1;
    else await new Promise<void>((resolve) => this.waiting.push(resolve));
    try {
      if (this.shutdown.signal.aborted)
        throw new FarmError('page.refused', 'the server is stopping', 'try again when it is back');
      return await this.execute(args);
    } finally {
      const next = this.waiting.shift();
      if (next === undefined) this.running -= 1;
      else next();
    }
  }

  private execute(args: readonly string[]): Promise<CommandOutput> {
    return new Promise((resolve, reject) => {
      const options = { timeout: commandTimeoutMs, maxBuffer: maxOutputBytes, signal: this.shutdown.signal };
      const child = execFile(nodeProgram(), [...this.program, ...args], options, (error, out, errorText) => {
        if (error?.code === 'ERR_CHILD_PROCESS_STDIO_MAXBUFFER')
          return resolve({ out: `${out}\n... to see the rest, run: farm ${args.join(' ')}\n`, errorText });
        if (child.exitCode !== null && child.exitCode < exitError) return resolve({ out, errorText });
        reject(refusalOf(errorText, `farm ${args[0]} did not finish: ${child.signalCode ?? error?.message}`));
      });
    });
  }
}

const readFailure = parser(() => z.object({ error: z.object({ message: z.string(), hint: z.string().optional() }) }));

/** A command with `--json` prints its error as the last line, in JSON. */
function refusalOf(errorText: string, withoutText: string): FarmError {
  const lines = errorText.trim().split('\n');
  const last = lines.at(-1) ?? '';
  if (last.startsWith('{"error":')) {
    const { message, hint } = readJson(last, readFailure).error;
    return new FarmError('page.refused', message, hint);
  }
  const [first = '', ...hints] = lines;
  const hint = hints.length === 0 ? undefined : hints.map((line) => line.trim()).join('\n');
  return new FarmError('page.refused', first === '' ? withoutText : first.replace(/^farm: /, ''), hint);
}
