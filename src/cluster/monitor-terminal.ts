// Runs mosmon's screen on a terminal until q is pressed, for mosmon on a node and for `farm top` on the server.

import process from 'node:process';
import type { ReadStream, WriteStream } from 'node:tty';
import { openFullScreen } from '../base/full-screen.ts';
import { handleMonitorKey, type MonitorNode, type MonitorView, renderMonitor } from './monitor.ts';

/** The time between two screens, which matches openMosix and the gossip interval. */
const refreshMs = 1000;

/** Used without a terminal, as in `mosmon | head`. */
const defaultSize = { columns: 80, rows: 24 };

export interface WatchOptions {
  readonly view: MonitorView;
  /** Called once a second. An error ends the display. */
  readonly nodes: () => Promise<readonly MonitorNode[]>;
  /** Returns a line that takes the place of the last one, to say why the figures are old or missing. */
  readonly problem?: () => string | undefined;
  readonly input: ReadStream;
  readonly output: WriteStream;
}

/** Runs until the user quits. Without a terminal, prints one screen. */
export async function watch({ view: first, nodes: fetchNodes, problem, input, output }: WatchOptions): Promise<void> {
  let nodes = await fetchNodes();
  if (!output.isTTY || !input.isTTY) {
    output.write(`${renderMonitor(nodes, first, defaultSize).join('\n').trimEnd()}\n`);
    return;
  }
  let view = first;
  let typed: string | undefined;
  await new Promise<void>((resolve, reject) => {
    const draw = (): void => {
      const lines = [...renderMonitor(nodes, view, full.size())];
      const note = typed === undefined ? problem?.() : `start at node ${typed}`;
      if (note !== undefined) lines[lines.length - 1] = ` ${note}`.slice(0, full.size().columns);
      full.draw(lines);
    };
    const onKey = (key: string): void => {
      const pressed = handleMonitorKey(view, typed, key, nodes);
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
    let isFetching = false;
    const ticking = setInterval(() => {
      if (isFetching) return;
      isFetching = true;
      fetchNodes().then((fresh) => {
        isFetching = false;
        nodes = fresh;
        draw();
      }, end);
    }, refreshMs);
    for (const signal of ['SIGTERM', 'SIGHUP'] as const) process.once(signal, end);
    draw();
  });
}
