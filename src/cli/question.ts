// Asks the person at the terminal a question. The question goes to `output`; standard input has to be a terminal.
import { createInterface } from 'node:readline';

/** Returns the line that is typed; an empty one after Ctrl-D. */
export function answerTo(question: string, output: NodeJS.WriteStream): Promise<string> {
  const lines = createInterface({ input: process.stdin, output });
  return new Promise((resolve) => {
    lines.once('close', () => resolve(''));
    lines.once('SIGINT', () => process.kill(process.pid, 'SIGINT')); // readline takes Ctrl-C away from the terminal
    lines.question(`${question} `, (answer) => {
      resolve(answer.trim());
      lines.close();
    });
  });
}

/** Returns true for `y` and `yes`. */
export async function isConfirmed(question: string, output: NodeJS.WriteStream): Promise<boolean> {
  return /^y(es)?$/i.test(await answerTo(`${question} [y/N]`, output));
}
