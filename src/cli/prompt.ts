// Interactive prompts. stdin must be a terminal.
import { createInterface } from 'node:readline';

/** Returns the line entered, or an empty string on Ctrl-D. */
export function promptLine(question: string, output: NodeJS.WriteStream): Promise<string> {
  const lines = createInterface({ input: process.stdin, output });
  return new Promise((resolve) => {
    const atEnd = (): void => {
      output.write('\n');
      resolve('');
    };
    lines.once('close', atEnd);
    lines.once('SIGINT', () => process.kill(process.pid, 'SIGINT')); // readline intercepts Ctrl-C
    lines.question(`${question} `, (answer) => {
      resolve(answer.trim());
      lines.off('close', atEnd).close();
    });
  });
}

/** Returns true for `y` and `yes`. */
export async function promptYesNo(question: string, output: NodeJS.WriteStream): Promise<boolean> {
  return /^y(es)?$/i.test(await promptLine(`${question} [y/N]`, output));
}
