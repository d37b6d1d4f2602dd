// Watches the processes that have just started or come home, which the scan of all processes would find only after
// seconds. One look costs a listing of /proc, and a few reads for each such process that is due.
import { uptime } from '../../machine/sample.ts';
import { numbersIn, statOf } from '../proc/processes.ts';
import { type Counters, countersOf, minBusyCpus, tickMs } from './computing.ts';

/** A process is watched for this long, until the scan of all processes has taken over. */
const watchedMs = 10_000;
/** A process is busy only once it has used this much CPU time. */
const minUsedMs = 50;
/** Demand is averaged over one to two such periods. */
const periodMs = 1000;
/** A process is measured again when it has aged by this part, or after a period. */
const ageingShare = 1 / 4;

interface Sample extends Counters {
  /** In milliseconds since the boot. */
  readonly at: number;
}

interface Watched {
  readonly first: Sample;
  older: Sample;
  newer: Sample;
  latest: Sample;
}

export class YoungProcesses {
  /** The demand in CPUs of those that were busy at the latest look, by pid. */
  readonly busy = new Map<number, number>();
  private isPaused = false;
  private seen: ReadonlySet<number> = new Set();
  private readonly watched = new Map<number, Watched>();

  /** Returns the pids that it has measured. */
  look(): ReadonlySet<number> {
    const at = 1000 * uptime();
    const pids = numbersIn('/proc');
    for (const pid of pids) {
      const start = this.seen.has(pid) ? undefined : statOf(pid)?.start;
      if (start !== undefined) this.watch(pid, { start, used: 0, waited: 0, at: start * tickMs });
    }
    this.seen = new Set(pids);
    const measured = new Set<number>();
    for (const [pid, one] of this.watched) {
      const dueAt = one.latest.at + Math.min(periodMs, ageingShare * (one.latest.at - one.first.at));
      if (at < dueAt && !this.isPaused && this.seen.has(pid)) continue;
      measured.add(pid);
      const counters = this.seen.has(pid) && at - one.first.at < watchedMs ? countersOf(pid, one.latest) : undefined;
      if (counters?.start === one.first.start) this.measure(pid, one, { ...counters, at });
      else this.forget(pid);
    }
    this.isPaused = false;
    return measured;
  }

  /** No process counts as busy until the next look, which measures them all. */
  pause(): void {
    this.busy.clear();
    this.isPaused = true;
  }

  /** Watches a process from now on. */
  add(pid: number): void {
    const counters = countersOf(pid);
    if (counters !== undefined) this.watch(pid, { ...counters, at: 1000 * uptime() });
  }

  forget(pid: number): void {
    this.watched.delete(pid);
    this.busy.delete(pid);
  }

  private watch(pid: number, first: Sample): void {
    this.watched.set(pid, { first, older: first, newer: first, latest: first });
  }

  private measure(pid: number, one: Watched, now: Sample): void {
    one.latest = now;
    if (now.at - one.newer.at >= periodMs) [one.older, one.newer] = [one.newer, now];
    const { used, waited, at } = one.older;
    const cpu = (now.used - used + Math.max(0, now.waited - waited)) / Math.max(tickMs, now.at - at);
    if (cpu >= minBusyCpus && now.used - one.first.used >= minUsedMs) this.busy.set(pid, cpu);
    else this.busy.delete(pid);
  }
}
