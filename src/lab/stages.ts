// Displays boot progress: in place on a terminal, otherwise one line per change.
import type { Clock } from '../base/clock.ts';

/** Stages of a boot, in order; `up` is the last. */
export const stages = ['DHCP', 'loader', 'kernel', 'root', 'agent', 'up'] as const;
type Stage = (typeof stages)[number];

export interface MachineStage {
  readonly name: string;
  readonly stage: Stage;
  /** Time at which the machine was switched on, in milliseconds since the epoch. */
  readonly since: number;
  /** When the machine came up, which stops its timer. */
  readonly until?: number | undefined;
  /** Stage detail, such as a file name. May be untrusted network input. */
  readonly detail: string;
  /** Part of this stage that is done, 0 to 1. */
  readonly progress?: number | undefined;
}

const barCells = 18;
const nameCells = 16;
const stageCells = Math.max(...stages.map((stage) => stage.length));

/** Replaces control characters, which could move the cursor, by blanks. */
function plain(text: string): string {
  return text.replace(/[\p{Cc}\p{Cf}]+/gu, ' ').trim();
}

function cut(text: string, width: number): string {
  const characters = Array.from(text);
  return characters.length <= width ? text : `${characters.slice(0, Math.max(0, width - 1)).join('')}…`;
}

function bar(machine: MachineStage): string {
  const within = Math.min(1, Math.max(0, machine.progress ?? 0));
  const done = (stages.indexOf(machine.stage) + (machine.stage === 'up' ? 0 : within)) / (stages.length - 1);
  const full = Math.floor(done * barCells);
  return '█'.repeat(full) + '░'.repeat(barCells - full); // both are in code page 437, so every text console has them
}

function elapsed(machine: MachineStage, now: number): string {
  return `${Math.max(0, Math.floor(((machine.until ?? now) - machine.since) / 1000))} s`;
}

/**
 * Renders at most `rows` lines of `width` characters. On overflow, machines that are up are omitted first and counted
 * in a final line.
 */
export function renderStages(
  machines: readonly MachineStage[],
  now: number,
  width: number,
  rows = Number.POSITIVE_INFINITY,
): string[] {
  const names = Math.min(nameCells, Math.max(0, ...machines.map((machine) => plain(machine.name).length)));
  const fits = machines.length <= rows;
  const busy = machines.filter((machine) => machine.stage !== 'up');
  const shown = fits ? machines : busy.slice(0, Math.max(0, rows - 1));
  const lines = shown.map((machine) => {
    const name = cut(plain(machine.name), names).padEnd(names);
    const text = `${name}  ${bar(machine)}  ${machine.stage.padEnd(stageCells)} ${elapsed(machine, now).padStart(6)}  ${plain(machine.detail)}`;
    return cut(text.trimEnd(), width);
  });
  if (!fits) {
    const up = machines.length - busy.length;
    lines.push(
      cut(
        `${up} of ${machines.length} up${busy.length > shown.length ? `, ${busy.length - shown.length} more on their way` : ''}`,
        width,
      ),
    );
  }
  return lines;
}

/** Formats a stage change for the log. */
function changeLine(machine: MachineStage, now: number): string {
  return `${plain(machine.name)}: ${machine.stage}, ${elapsed(machine, now)}${machine.detail === '' ? '' : `, ${plain(machine.detail)}`}`;
}

/** The part of a terminal's stream that is used here. */
export interface StageOutput {
  readonly isTTY?: boolean | undefined;
  readonly columns?: number | undefined;
  readonly rows?: number | undefined;
  write(text: string): unknown;
}

export interface StageView {
  /** Shows the machines as they are now. */
  update(machines: readonly MachineStage[]): void;
  /** Prints a permanent line above the machines. */
  note(line: string): void;
  /** Leaves the last state on the screen and stops counting seconds. */
  close(): void;
}

/** The time between two redraws, which keeps the elapsed seconds current. */
const redrawIntervalMs = 1000;

/**
 * Draws in place if `out` is a terminal. Otherwise, as in CI logs, prints a line for each change of stage or detail.
 */
export function openStages(out: StageOutput, clock: Clock): StageView {
  return out.isTTY === true ? liveView(out, clock) : logView(out, clock);
}

function liveView(out: StageOutput, clock: Clock): StageView {
  let machines: readonly MachineStage[] = [];
  let drawn = 0;
  const draw = (above = '') => {
    // Avoid the last column and row: wrapping or scrolling would break the redraw.
    const lines = renderStages(machines, clock.now(), (out.columns ?? 80) - 1, (out.rows ?? 24) - 1);
    const back = drawn === 0 ? '' : `\x1b[${drawn}A`;
    out.write(`${back}\x1b[0J${above}${lines.map((line) => `${line}\n`).join('')}`);
    drawn = lines.length;
  };
  const timer = setInterval(draw, redrawIntervalMs, '');
  timer.unref();
  return {
    update(now) {
      machines = now;
      draw();
    },
    note: (line) => draw(`${plain(line)}\n`),
    close: () => {
      clearInterval(timer);
      draw();
    },
  };
}

function logView(out: StageOutput, clock: Clock): StageView {
  const printed = new Map<string, string>();
  return {
    update(machines) {
      for (const machine of machines) {
        const state = `${machine.stage}\0${machine.detail}`;
        if (printed.get(machine.name) === state) continue;
        printed.set(machine.name, state);
        out.write(`${changeLine(machine, clock.now())}\n`);
      }
    },
    note: (line) => out.write(`${plain(line)}\n`),
    close: () => {},
  };
}
