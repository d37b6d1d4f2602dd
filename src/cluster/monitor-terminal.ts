// Runs mosmon's screen on a terminal until q is pressed, for mosmon on a node and for `farm top` on the server.

import process from 'node:process';
import type { ReadStream, WriteStream } from 'node:tty';
import { openFullScreen } from '../base/full-screen.ts';
import { type MonitorNode, type MonitorView, press, screen } from './monitor.ts';

/** Pause between two screens, in milliseconds: openMosix's pace, and that of the gossip. */
const refresh = 1000;

/** Size of the screen that is printed without a terminal, as by `mosmon | head`. */
const paper = { columns: 80, rows: 24 };

export interface Watched {
  readonly view: MonitorView;
  /** Returns the nodes; called once a second. An error ends the watching. */
  readonly nodes: () => Promise<readonly MonitorNode[]>;
  readonly input: ReadStream;
  readonly output: WriteStream;
}

/** Returns when the user ends the watching. Without a terminal, one screen is printed. */
export async function watch({ view: first, nodes: ask, input, output }: Watched): Promise<void> {
  let nodes = await ask();
  if (!output.isTTY || !input.isTTY) {
    output.write(`${screen(nodes, first, paper).join('\n').trimEnd()}\n`);
    return;
  }
  let view = first;
  let typed: string | undefined;
  await new Promise<void>((resolve, reject) => {
    const draw = (): void => {
      const lines = [...screen(nodes, view, full.size())];
      if (typed !== undefined) lines[lines.length - 1] = ` start at node ${typed}`;
      full.draw(lines);
    };
    const onKey = (key: string): void => {
      const pressed = press(view, typed, key, nodes);
      if (pressed === 'quit') end();
      else if (pressed !== undefined) {
        ({ view, typed } = { typed: undefined, ...pressed });
        draw();
      }
    };
    const full = openFullScreen(input, output, onKey, () => draw());
    const end = (error?: unknown): void => {
      clearInterval(ticking);
      full.close();
      for (const signal of ['SIGTERM', 'SIGHUP'] as const) process.off(signal, end);
      if (error instanceof Error) reject(error);
      else resolve();
    };
    const ticking = setInterval(() => {
      ask().then((fresh) => {
        nodes = fresh;
        draw();
      }, end);
    }, refresh);
    for (const signal of ['SIGTERM', 'SIGHUP'] as const) process.once(signal, end);
    draw();
  });
}
