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
  readonly isKernelThread: boolean;
}

/** A process is read in this many listings in a row, because it takes its final owner and name soon after its fork. */
const settlingListings = 3;
/** After that, it is read once in this many listings. */
const refreshListings = 60;
/** PF_KTHREAD among the flags of proc_pid_stat(5). */
const kernelThreadFlag = 0x0020_0000;

interface Entry {
  /** Undefined for a zombie. */
  process: Process | undefined;
  /** The listing that has first seen it. */
  readonly since: number;
}

export class ProcessList {
  private readonly proc: string;
  private known = new Map<number, Entry>();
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

  /** Returns the last listing with all owners as they are now, and the names of the processes that `needsName`. */
  confirm(needsName: (process: Process) => boolean): readonly Process[] {
    for (const [pid, entry] of this.known) {
      const { process } = entry;
      if (process === undefined || process.isKernelThread) continue;
      if (needsName(process) || this.ownerOf(pid) !== process.uid) entry.process = this.read(pid);
    }
    return this.known
      .values()
      .toArray()
      .flatMap(({ process }) => process ?? []);
  }

  /** Returns a process as it is now, or undefined if it has ended or is a zombie. */
  private read(pid: number): Process | undefined {
    const text = readTextOrEmpty(`${this.proc}/${pid}/stat`);
    const [, name, state, parent, flags] = /^\d+ \((.*)\) (\S) (\d+)(?:(?: \S+){4} (\d+))?/s.exec(text) ?? [];
    const uid = this.ownerOf(pid);
    return name === undefined || state === 'Z' || uid === undefined
      ? undefined
      : { pid, parent: Number(parent), uid, name, isKernelThread: (Number(flags) & kernelThreadFlag) !== 0 };
  }

  private ownerOf(pid: number): number | undefined {
    return unlessGone(() => statSync(`${this.proc}/${pid}`).uid);
  }
}
