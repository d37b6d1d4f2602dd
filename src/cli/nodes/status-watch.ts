// farm status --watch: redraws the table until q is pressed; without a terminal, prints a line for each change.

import { errorMessage } from '../../base/errors.ts';
import { openFullScreen } from '../../base/full-screen.ts';
import { printableLines } from '../../base/printable.ts';
import type { FarmStatus } from '../../nodes/machines/status.ts';
import { changeText, statusChanges } from '../../nodes/machines/status-changes.ts';

/** The time between two updates. Nodes report every five seconds, but boot stages change faster. */
const pollIntervalMs = 1000;

export interface StatusWatch {
  readonly ask: () => Promise<FarmStatus>;
  /** Formats the table. Lines are then truncated to the screen width. */
  readonly text: (status: FarmStatus, now: number) => string;
  /** True to print changes as lines of JSON. */
  readonly json: boolean;
}

/**
 * Resolves when the user quits. Only the first poll throws; later errors are displayed, since the server may be
 * restarting or farm.yaml half edited.
 */
export async function watchStatus({ ask, text, json }: StatusWatch): Promise<void> {
  const { stdin, stdout } = process;
  const onScreen = stdin.isTTY && stdout.isTTY && !json;
  let status = await ask();
  let lastError: string | undefined;
  await new Promise<void>((settle) => {
    const full = onScreen ? openFullScreen(stdin, stdout, (key) => isQuitKey(key) && end(), draw) : undefined;
    function draw(): void {
      if (full === undefined) return;
      const { columns, rows } = full.size();
      full.draw(
        screenLines(
          printableLines(`${lastError === undefined ? '' : `${lastError}\n\n`}${text(status, Date.now())}`),
          columns,
          rows,
        ),
      );
    }
    const printChanges = (before: FarmStatus | undefined): void => {
      const time = new Date().toISOString();
      if (status.serving !== (before?.serving ?? true))
        printProblem(status.serving ? 'farm serve is running again' : 'farm serve is not running');
      else if (lastError !== undefined) printProblem('the status is available again');
      for (const change of statusChanges(before, status)) {
        stdout.write(
          json
            ? `${JSON.stringify({ time, ...change })}\n`
            : `${time.slice(0, 19)}Z  ${printableLines(changeText(change))}\n`,
        );
      }
    };
    const end = (): void => {
      clearInterval(timer);
      full?.close();
      for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.off(signal, end);
      settle();
    };
    let isPolling = false;
    const timer = setInterval(() => {
      if (isPolling) return; // the previous request is still pending
      isPolling = true;
      ask()
        .then((fresh) => {
          const before = status;
          status = fresh;
          if (full === undefined) printChanges(before);
          lastError = undefined;
        })
        .catch((error: unknown) => {
          const message = errorMessage(error);
          if (full === undefined && message !== lastError) printProblem(message);
          lastError = message;
        })
        .finally(() => {
          isPolling = false;
          draw();
        });
    }, pollIntervalMs);
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, end);
    if (full === undefined) printChanges(undefined);
    else draw();
  });
}

/** Uses stderr, so that stdout has only the changes of nodes. */
function printProblem(message: string): void {
  process.stderr.write(`${new Date().toISOString().slice(0, 19)}Z  ${printableLines(message)}\n`);
}

function isQuitKey(key: string): boolean {
  return key === 'q' || key === '\u0003' || key === '\u001b';
}

/** Truncates text to fit the screen. On overflow, the last line shows how many lines were omitted. */
export function screenLines(text: string, columns: number, rows: number): readonly string[] {
  const lines = text.trimEnd().split('\n');
  const shown =
    lines.length <= rows ? lines : [...lines.slice(0, rows - 1), `... ${lines.length - rows + 1} more lines; q quits`];
  return [...shown.map((line) => line.slice(0, columns)), ...Array.from({ length: rows - shown.length }, () => '')];
}
