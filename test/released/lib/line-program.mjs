// Asks a running program, and blocks until it answers. Questions and answers are lines of JSON.
import { execFileSync, spawn } from 'node:child_process';
import { closeSync, mkdtempDisposableSync, openSync, readSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** Returns both ends of a pipe. Those that `spawn` makes cannot block. */
function blockingPipe() {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'farm-pipe-'));
  const path = join(directory.path, 'pipe');
  execFileSync('mkfifo', [path]);
  // Opening one end would wait for the other: fifo(7).
  const both = openSync(path, 'r+');
  const ends = { reading: openSync(path, 'r'), writing: openSync(path, 'w') };
  closeSync(both);
  return ends;
}

export class LineProgram {
  #questions = blockingPipe();
  #answers = blockingPipe();

  /** The program must end when its input does. */
  constructor(program, args, env) {
    const its = [this.#questions.reading, this.#answers.writing];
    spawn(program, args, { env, stdio: [...its, 'inherit'] }).unref();
    for (const fd of its) closeSync(fd);
  }

  ask(question) {
    writeFileSync(this.#questions.writing, `${JSON.stringify(question)}\n`);
    const chunks = [];
    while (chunks.at(-1)?.at(-1) !== 0x0a) {
      const chunk = Buffer.allocUnsafe(2 ** 16);
      const length = readSync(this.#answers.reading, chunk);
      if (length === 0) throw new Error('the program has ended without an answer');
      chunks.push(chunk.subarray(0, length));
    }
    return JSON.parse(Buffer.concat(chunks).toString());
  }

  close() {
    closeSync(this.#questions.writing);
    closeSync(this.#answers.reading);
  }
}
