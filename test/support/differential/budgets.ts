// Checks by counters that a moved program keeps to the budgets for progress, memory and response.
import { readTextOrEmpty } from '../../../src/agent/jobs/proc/processes.ts';
import type { Mover } from '../deputy/moves.ts';

const megabyte = 2 ** 20;
/** A round has far fewer system calls and faults than this, but more readings of the clock. */
const maxStopsPerRound = 4000;
/** The home's deputy may hold the program's own memory this often, and needs some for itself and its sanitizers. */
const deputyMemory = { copies: 3, fixedBytes: 48 * megabyte };
/** Gigabit Ethernet carries this much in about half a second. */
const maxBytesBeforeHandler = 56 * megabyte;
/** With the sanitizer's red zones and shadow, the deputy grows by this much for each byte that it receives. */
const growthPerByte = 1.45;

/** Returns 0 if the process has ended. */
function field(pid: number | undefined, file: string, name: string): number {
  return Number(new RegExp(`^${name}:\\s*(\\d+)`, 'm').exec(readTextOrEmpty(`/proc/${pid}/${file}`))?.[1] ?? 0);
}

/** Returns the memory that a process shares with no other. */
export const ownBytesOf = (pid: number | undefined): number => 1024 * field(pid, 'smaps_rollup', 'Private_Dirty');

export class Budgets {
  readonly overruns: string[] = [];
  private readonly mover: Mover;
  private readonly maxDeputyBytes: number;
  private stops = { copy: 0, count: 0 };
  private bytesAtSignal = Number.POSITIVE_INFINITY;

  /** `ownBytes`: the most that the program has needed at home, or infinity if its stays need not save memory. */
  constructor(mover: Mover, ownBytes: number) {
    this.mover = mover;
    this.maxDeputyBytes = deputyMemory.copies * ownBytes + deputyMemory.fixedBytes;
  }

  noteRound(round: number): void {
    const copy = this.mover.guestStatus()?.pid ?? 0;
    const count = field(copy, 'status', 'voluntary_ctxt_switches');
    const stops = copy === this.stops.copy ? count - this.stops.count : 0;
    this.stops = { copy, count };
    if (stops > maxStopsPerRound) this.overruns.push(`progress: the copy stopped ${stops} times in round ${round}`);
    const bytes = this.deputyBytes('VmHWM');
    if (bytes > this.maxDeputyBytes)
      this.overruns.push(`memory: the deputy has taken ${Math.round(bytes / megabyte)} MB by round ${round}`);
  }

  /** A departure also moves memory into the deputy, so only a signal during a stay counts. */
  noteSignal(isAway: boolean): void {
    this.bytesAtSignal = isAway ? this.deputyBytes('RssAnon') : Number.POSITIVE_INFINITY;
  }

  noteHandler(): void {
    const bytes = (this.deputyBytes('RssAnon') - this.bytesAtSignal) / growthPerByte;
    if (bytes > maxBytesBeforeHandler && this.mover.status()?.phase === 'away')
      this.overruns.push(`response: a signal handler has waited for ${Math.round(bytes / megabyte)} MB`);
    this.bytesAtSignal = Number.POSITIVE_INFINITY;
  }

  private deputyBytes(name: string): number {
    const { home } = this.mover;
    return home?.exitCode === null ? 1024 * field(home.pid, 'status', name) : 0;
  }
}
