// Drives memory.py, which evaluates one Python expression for each line of its input.
import { createInterface } from 'node:readline';
import { expect, onTestFinished } from 'vitest';
import type { Mover } from './moves.ts';
import { startPython } from './started.ts';

export async function startInterpreter() {
  const started = await startPython('memory');
  const lines = createInterface(started.child.stdout)[Symbol.asyncIterator]();
  onTestFinished(() => expect(started.mover.errors).toBe(''));
  const nextLine = async (): Promise<string> => (await lines.next()).value!;
  function run(expression: string): Promise<string> {
    started.child.stdin.write(`${expression}\n`);
    return nextLine();
  }
  return { ...started, run, nextLine };
}

export function loseNode(mover: Mover) {
  mover.guest?.kill('SIGKILL');
  return mover.ended();
}

/** The first report may have been written before the latest transfer. */
export async function bytesSoFar(mover: Mover): Promise<number> {
  await mover.linkBytes();
  return await mover.linkBytes();
}
