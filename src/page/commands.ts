// Runs commands of farm for the API, each as a process: they do and say the same as in a terminal, and no service waits for them.
import { execFile } from 'node:child_process';
import { FarmError } from '../base/errors.ts';

const commandsMax = 4;
/** Milliseconds for a command: enough to switch a rack. */
const commandPatience = 300_000;
const outputMax = 2 * 1024 * 1024;
/** Exit status of a command that could not do its work. */
const unable = 2;

export interface Printed {
  readonly out: string;
  readonly complaint: string;
}

export class Commands {
  private readonly program: readonly string[];
  private readonly ending = new AbortController();
  private running = 0;

  /** `program`: the arguments with which Node.js runs `farm` in this farm. */
  constructor(program: readonly string[]) {
    this.program = program;
  }

  /** Returns what the command has printed. Throws `FarmError` `page.busy`, and `page.refused` with the command's own words. */
  async run(...words: readonly string[]): Promise<Printed> {
    if (this.running >= commandsMax) throw new FarmError('page.busy', `${commandsMax} commands are running for the page`, 'try again in some seconds');
    this.running += 1;
    try {
      return await this.execute(words);
    } finally {
      this.running -= 1;
    }
  }

  close(): void {
    this.ending.abort();
  }

  private execute(words: readonly string[]): Promise<Printed> {
    return new Promise((resolve, reject) => {
      const options = { timeout: commandPatience, maxBuffer: outputMax, signal: this.ending.signal };
      const child = execFile(process.execPath, [...this.program, ...words], options, (error, out, complaint) => {
        if (error?.code === 'ERR_CHILD_PROCESS_STDIO_MAXBUFFER') return resolve({ out: `${out}\n... the rest: farm ${words.join(' ')}\n`, complaint });
        if (child.exitCode !== null && child.exitCode < unable) return resolve({ out, complaint });
        const [first = '', ...hints] = complaint.trim().split('\n');
        const message = first === '' ? `farm ${words[0]} did not come to its end: ${child.signalCode ?? error?.message}` : first.replace(/^farm: /, '');
        reject(new FarmError('page.refused', message, hints.length === 0 ? undefined : hints.map((line) => line.trim()).join('\n')));
      });
    });
  }
}
