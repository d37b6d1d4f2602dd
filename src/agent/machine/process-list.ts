// Lists this machine's processes with their names and owners. Reading all of a desktop's for each report would be the
// largest part of an idle agent's work, so it remembers those that have been there for a while.
import { statSync } from 'node:fs';
import { unlessGone } from '../../base/errors.ts';
import { numbersIn, readTextOrEmpty } from '../jobs/proc/processes.ts';

export interface Process {
  readonly pid: number;
  readonly parent: number;
  readonly uid: number;
  readonly name: string;
}

/** A process is read in this many listings in a row, because it takes its final owner and name soon after its fork. */
const settlingListings = 3;
/** After that, it is read once in this many listings. */
const refreshListings = 24;

export class ProcessList {
  private readonly proc: string;
  /** `process` is undefined for a zombie. `since`: the listing that has first seen it. */
  private known = new Map<number, { process: Process | undefined; readonly since: number }>();
  private listings = 0;

  /** `proc` is /proc, except in tests. */
  constructor(proc = '/proc') {
    this.proc = proc;
  }

  /** Returns the processes that exist now. The first listing is exact, and later ones may have an old name or owner. */
  list(): readonly Process[] {
    const { known: before } = this;
    const listing = ++this.listings;
    const processes: Process[] = [];
    this.known = new Map();
    for (const pid of numbersIn(this.proc)) {
      const entry = before.get(pid) ?? { process: undefined, since: listing };
      if (listing - entry.since < settlingListings || (pid + listing) % refreshListings === 0)
        entry.process = this.read(pid);
      this.known.set(pid, entry);
      if (entry.process !== undefined) processes.push(entry.process);
    }
    return processes;
  }

  /** Returns a process as it is now, or undefined if it has ended or is a zombie. */
  read(pid: number): Process | undefined {
    const directory = `${this.proc}/${pid}`;
    const [, name, state, parent] = /^\d+ \((.*)\) (\S) (\d+)/s.exec(readTextOrEmpty(`${directory}/stat`)) ?? [];
    const uid = unlessGone(() => statSync(directory).uid);
    return name === undefined || state === 'Z' || uid === undefined
      ? undefined
      : { pid, parent: Number(parent), uid, name };
  }
}
