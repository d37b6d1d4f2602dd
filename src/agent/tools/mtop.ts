// mtop: runs top(1) and adds each process' node in a column N#. openMosix mtop(1), src/agent/openmosix.md 3.5.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { FarmError } from '../../base/errors.ts';
import { openFullScreen } from '../../base/full-screen.ts';
import { createProcessLocator, type ProcessLocator } from './mps.ts';
import { exitError, exitOk, readOptions, type Tool, toolUsageError } from './tool.ts';

export const usage = 'mtop [-d SECONDS] [-n TIMES] [-c] [-S] [-i]    keys: q, c, S, i';

/** Refresh interval in seconds, as in openMosix's mtop. */
const defaultDelay = '5';
/** top's limit, in columns. */
const maxWidth = 512;

interface MtopOptions {
  delay: string;
  times: string | undefined;
  readonly switches: Set<string>;
}

export const mtop: Tool = async (args, { hpc }) => {
  const options = parse(args);
  const { stdin, stdout } = process;
  // With -n, print plain text, since the alternate screen vanishes on exit.
  if (options.times !== undefined || !stdout.isTTY || !stdin.isTTY) {
    return startTop(
      options,
      stdout.columns ?? maxWidth,
      (frame) => void stdout.write(`${withNodes(frame, createProcessLocator(hpc)).join('\n')}\n`),
    ).ended;
  }
  let running: TopProcess | undefined;
  let quit = false;
  const screen = openFullScreen(
    stdin,
    stdout,
    (key) => {
      if (key === 'q' || key === '\u0003') quit = true;
      else if (!/^[cSi]$/.test(key)) return;
      else if (!options.switches.delete(key)) options.switches.add(key);
      running?.stop();
    },
    () => running?.stop(),
  );
  try {
    // Restart top when a switch or the terminal size changes.
    while (!quit) {
      const { columns, rows } = screen.size();
      running = startTop(options, columns, (frame) =>
        screen.draw(fitted(withNodes(frame, createProcessLocator(hpc)), columns, rows)),
      );
      const status = await running.ended;
      if (!running.stopped) return status;
    }
    return exitOk;
  } finally {
    screen.close();
  }
};

/** Parses the options. The legacy top flags -b, -q and -s are ignored. */
function parse(args: readonly string[]): MtopOptions {
  const options: MtopOptions = { delay: defaultDelay, times: undefined, switches: new Set() };
  for (const { letter, value } of readOptions(args, 'mtop', 'cSibqs', 'dn', usage)) {
    if (value === undefined) {
      if (/[cSi]/.test(letter)) options.switches.add(letter);
      continue;
    }
    if (!/^\d{1,6}(\.\d{1,2})?$/.test(value) || Number(value) === 0)
      throw toolUsageError(`-${letter} needs a number`, usage);
    if (letter === 'd') options.delay = value;
    else options.times = value;
  }
  return options;
}

interface TopProcess {
  readonly ended: Promise<number>;
  readonly stop: () => void;
  stopped: boolean;
}

/** Runs top and emits each frame when the next one starts or output pauses. */
function startTop(
  { delay, times, switches }: MtopOptions,
  columns: number,
  onFrame: (frame: string) => void,
): TopProcess {
  const args = [
    '-b',
    '-d',
    delay,
    '-w',
    String(Math.min(maxWidth, Math.max(columns - 3, 40))),
    ...[...switches].map((letter) => `-${letter}`),
  ];
  if (times !== undefined) args.push('-n', times);
  const child = spawn('top', args, { stdio: ['ignore', 'pipe', 'inherit'] });
  let text = '';
  let flushTimer: NodeJS.Timeout | undefined;
  const flush = (): void => {
    clearTimeout(flushTimer);
    if (text.includes('PID')) onFrame(text.trimEnd());
    text = '';
  };
  child.stdout.setEncoding('utf8').on('data', (chunk: string) => {
    if (chunk.startsWith('top - ') && text !== '') flush();
    text += chunk;
    clearTimeout(flushTimer);
    flushTimer = setTimeout(flush, 100);
  });
  const ended = once(child, 'close').then(
    () => {
      flush();
      return child.exitCode === 0 || child.signalCode !== null ? exitOk : exitError;
    },
    (error: unknown) => {
      throw new FarmError(
        'top.missing',
        'there is no top on this node',
        'add procps to the packages of the image',
        error,
      );
    },
  );
  const topProcess: TopProcess = {
    ended,
    stopped: false,
    stop() {
      topProcess.stopped = true;
      child.kill();
    },
  };
  return topProcess;
}

/** Inserts the N# column after PID, replaces each mosrun's %CPU and TIME+ with its job's, and re-sorts by %CPU. */
export function withNodes(frame: string, locate: ProcessLocator): readonly string[] {
  const lines = frame.split('\n');
  const at = lines.findIndex((line) => /^\s*PID /.test(line));
  const heading = lines[at];
  if (heading === undefined) return lines;
  const pidEnd = endOf(heading, 'PID');
  const cpuEnd = endOf(heading, '%CPU');
  const timeEnd = endOf(heading, 'TIME+');
  const withColumn = (line: string, text: string): string =>
    `${line.slice(0, pidEnd)} ${text.padStart(2)}${line.slice(pidEnd)}`;
  const busy = (line: string): number => Number(/\S*$/.exec(line.slice(0, cpuEnd))?.[0].replace(',', '.')) || 0;
  const rows = lines.slice(at + 1).map((line) => {
    const { node, job } = locate(/\d+/.exec(line)?.[0] ?? '');
    const jobLine =
      job === undefined ? line : withCell(withCell(line, cpuEnd, percentOf(job.cpu)), timeEnd, minutesOf(job.used));
    return { busy: busy(jobLine), line: withColumn(jobLine, String(node)) };
  });
  const sorted = rows.sort((one, other) => other.busy - one.busy).map(({ line }) => line);
  return [...lines.slice(0, at), withColumn(heading, 'N#'), ...sorted];
}

/** Returns the position at which a column ends; 0 if a toprc has left the column out. */
function endOf(heading: string, column: string): number {
  return heading.includes(column) ? heading.indexOf(column) + column.length : 0;
}

function withCell(line: string, end: number, text: string): string {
  return line.slice(0, end).replace(/\s*\S+$/, (cell) => text.padStart(cell.length)) + line.slice(end);
}

/** Formats like top, with a decimal if it fits. */
function percentOf(cpus: number): string {
  return (cpus * 100).toFixed(cpus < 10 ? 1 : 0);
}

/** Formats like top, with hundredths of a second if they fit. */
function minutesOf(milliseconds: number): string {
  const minutes = Math.floor(milliseconds / 60_000);
  return `${minutes}:${new Date(milliseconds).toISOString().slice(17, minutes > 999 ? 19 : 22)}`;
}

function fitted(lines: readonly string[], columns: number, rows: number): readonly string[] {
  return Array.from({ length: rows }, (_, row) => (lines[row] ?? '').slice(0, columns));
}
