// Runs the program in program/ round by round, and plays its user, who presses Ctrl-C and overwrites its input file.
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { randomBytes, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Duplex } from 'node:stream';

export const rounds = 16;
const inputBytes = 2 ** 17;

/** Each kind but `plain` has steps that are exact, or keep to the budgets, only in a stay that nobody has asked for. */
export const kinds = ['plain', 'limits', 'sparse', 'records', 'large-calls', 'large-work'] as const;
export type Kind = (typeof kinds)[number];

export class RandomProgram {
  readonly child: ChildProcessWithoutNullStreams;
  readonly pid: number;
  /** True while it waits for Ctrl-C. */
  awaitsInterrupt = false;
  /** Gets the memory that the program is about to fill. */
  onAwaitingInterrupt: (bytes: number) => void = () => this.interrupt();
  onInterrupted: () => void = () => {};
  private mustReachMain = false;
  private readonly input: string;
  private readonly lines: AsyncIterator<string>;
  private readonly closed: Promise<unknown[]>;

  constructor(directory: string, seed: number, kind: Kind) {
    this.input = join(directory, `input-${randomUUID()}`);
    writeFileSync(this.input, randomBytes(inputBytes));
    const options = { uid: 1000, gid: 1000, cwd: '/', env: {}, stdio: Array<'pipe'>(4).fill('pipe') };
    this.child = spawn(join(directory, 'random-steps'), [String(seed), kind, this.input], options);
    this.pid = this.child.pid ?? 0;
    const socket = this.child.stdio[3] as Duplex;
    // A program that has died shows in the comparison.
    for (const stream of [this.child.stdin, socket]) stream.on('error', () => {});
    socket.on('data', (message: Buffer) => {
      this.awaitsInterrupt = String(message) !== '!';
      if (this.awaitsInterrupt) return this.onAwaitingInterrupt(message.readUInt32LE());
      this.onInterrupted();
      socket.write(Buffer.of(Number(this.mustReachMain)));
    });
    this.lines = createInterface(this.child.stdout)[Symbol.asyncIterator]();
    this.closed = once(this.child, 'close');
  }

  /** Round 0 is the program's start, and the last one its end. */
  async run(round: number): Promise<string> {
    if (round === rounds) this.child.stdin.end();
    else if (round > 0) this.child.stdin.write('.');
    const { value = '', done } = await this.lines.next();
    if (!done && round < rounds) return value;
    const [status, signal] = await this.closed;
    return `${value} status:${status ?? signal}`;
  }

  /** Presses Ctrl-C, if the program waits for that. Just when a tracer lets go, any thread may take the signal. */
  interrupt(mustReachMain = false): void {
    if (!this.awaitsInterrupt) return;
    this.mustReachMain = mustReachMain;
    this.child.kill('SIGINT');
    this.awaitsInterrupt = false;
  }

  overwriteInput(): void {
    writeFileSync(this.input, randomBytes(inputBytes), { flag: 'r+' });
  }
}
