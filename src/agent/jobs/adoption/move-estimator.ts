// Judges whether moving one process pays: from what it does at home, from its current stay, and from the history of
// its program, which it adds to.
import { readFile } from 'node:fs/promises';
import { errorMessage } from '../../../base/errors.ts';
import type { Objection } from '../../balancing-rules/program-history.ts';
import { StayAccount } from '../../balancing-rules/stay-account.ts';
import type { ThisNode } from '../node/this-node.ts';
import { isRunning } from './deputy-program.ts';
import type { ProcessInfo } from './process-info.ts';
import { newProgram, type Program } from './programs.ts';
import { RecentWork } from './recent-work.ts';
import type { DeputyStatus } from './state-files.ts';

/** The agent's own CPU time for one stay. */
const agentMs = 25;
/** A deputy's overhead leaves out the calls themselves, which on a crowded home must wait for the CPU. */
const waitsPerOverhead = 1.5;
/** A program has started once it has loaded no library for this part of the CPU time before, or for `maxMs`. */
const startUp = { share: 1 / 3, maxMs: 500 };
/** Only for a larger process is it worth asking how much memory it shares with its siblings. */
const minSharingBytes = 64e6;
/** A move from host to host costs the home a return and a departure, and at best doubles the process's speed. */
const departuresPerMoveOn = 8;

/** `returned`: it has come home for a call. `interrupted`: something other than its own behaviour has ended the stay. */
export type Ending = 'returned' | 'finished' | 'interrupted';

/** A stay that is to be judged, and the process as it was when it left. */
interface Trial {
  readonly job: string;
  readonly memory: number;
  /** The part of `memory` that it is expected to send. */
  readonly bytes: number;
  readonly cpuShare: number | undefined;
}

export class MoveEstimator {
  /** Until it is identified, the process has a program to itself. */
  program = newProgram();
  isIdentified = false;
  readonly recent = new RecentWork();
  /** The account of the current stay, if the balancer has chosen that to relieve this node's CPUs. */
  account: StayAccount | undefined;

  private readonly node: Pick<ThisNode, 'now' | 'log'>;
  private readonly programOf: (process: ProcessInfo) => Promise<Program>;
  private name: string | undefined;
  private sharedBytes = 0;
  /** Its CPU time on all nodes, when it was last seen. */
  private usedMs = 0;
  private code: { readonly bytes: number; readonly loadedAtMs: number } | undefined;
  private hasStayed = false;
  private unjudged: StayAccount | undefined;
  /** The account of its last stay, and the CPU time of that stay's deputy when it was last seen. */
  private traced: { readonly account: StayAccount; readonly deputyMs?: number } | undefined;
  private trial: Trial | undefined;

  constructor(node: Pick<ThisNode, 'now' | 'log'>, programOf: (process: ProcessInfo) => Promise<Program>) {
    this.node = node;
    this.programOf = programOf;
  }

  /** Takes note of a busy process at home. */
  observe(process: ProcessInfo, usedMs: number, onIdentified: () => void): void {
    if (process.name !== this.name) void this.identify(process, onIdentified);
    this.program.history.noteWorkAtHome(Math.max(0, usedMs - this.usedMs));
    this.usedMs = usedMs;
    if (process.libraryBytes !== this.code?.bytes) {
      const isInherited = this.code === undefined && process.isForked;
      this.code = { bytes: process.libraryBytes, loadedAtMs: isInherited ? 0 : usedMs };
      this.recent.restart();
    }
    this.recent.sample(process, usedMs);
  }

  /** Returns why it should not leave now. `ignoresCalls`: mosrun -c. `isRequested`: any mosrun. */
  objection(
    process: ProcessInfo,
    ignoresCalls: boolean,
    isRequested = false,
  ): Objection | { readonly kind: 'starting' } | undefined {
    // Memory that it has just freed, such as a temporary array, may well be back when it returns.
    const peakBytes = this.bytesOf({ memory: Math.max(process.memory, this.recent.peakMemory) });
    const outlook = {
      usedMs: this.usedMs,
      bytes: this.bytesOf(process),
      memory: process.memory,
      callRate: ignoresCalls ? 0 : this.recent.callRate,
      risk: isRequested ? undefined : { peakBytes, threads: this.recent.otherThreads() },
    };
    const objection = this.program.history.objection(outlook, this.node.now());
    const { loadedAtMs = 0 } = this.code ?? {};
    const isLoading = this.usedMs - loadedAtMs < Math.min(startUp.maxMs, startUp.share * loadedAtMs);
    return objection ?? (isLoading || !this.isIdentified ? { kind: 'starting' } : undefined);
  }

  /** Returns the memory that it is expected to send. */
  bytesOf({ memory }: Pick<ProcessInfo, 'memory'>): number {
    return Math.max(0, memory - this.sharedBytes);
  }

  /** Has the next stay judged. */
  beginTrial(job: string, process: ProcessInfo): void {
    this.trial = { job, memory: process.memory, bytes: this.bytesOf(process), cpuShare: this.recent.cpuShare() };
    this.program.history.beginTrial(job, this.node.now());
  }

  noteStatus(status: DeputyStatus): void {
    const { hasLeft, cpuMs, workMs, lostMs, frozenMs, homeCpuMs, departureCpuMs } = status;
    if (this.trial === undefined || !hasLeft) return;
    const { history } = this.program;
    const busyMs = cpuMs + waitsPerOverhead * status.overheadMs;
    if (this.account === undefined) {
      this.account = new StayAccount(agentMs + departureCpuMs, this.node.now(), this.trial.cpuShare);
      history.noteDeparture(this.trial.bytes, this.account.departureMs);
    }
    this.account.update({ homeMs: agentMs + homeCpuMs, awayMs: workMs, lostMs, busyMs, frozenMs }, this.node.now());
    history.noteAge(this.usedMs + cpuMs);
    history.noteProgress(this.account);
  }

  /** Returns true if its stay has earned a move to another host, which goes by way of its home. */
  isWorthMovingOn(memory: number): boolean {
    const { account, trial } = this;
    if (account === undefined || trial === undefined) return true;
    const grownBytes = Math.max(0, memory - trial.memory);
    return account.times.awayMs >= departuresPerMoveOn * account.departureMs && account.canAffordToMove(grownBytes);
  }

  /** Ends a stay, or an attempt at one. Returns true if that gives the process no reason to wait. */
  endTrial(ending: Ending = 'interrupted', awayMs = 0): boolean {
    const { account, trial, program } = this;
    if (trial !== undefined) program.history.endTrial(trial.job);
    this.usedMs += awayMs;
    this.trial = undefined;
    this.account = undefined;
    const traced = account ?? this.traced?.account;
    this.traced = traced && { account: traced };
    if (account === undefined) return false;
    if (ending === 'interrupted') return account.hasPaid;
    // Many programs come home just once, as to start their threads. That stay is judged together with the next.
    if (ending === 'returned' && !this.hasStayed && !account.hasFrozenTooLong) this.unjudged = account;
    else this.judge(account);
    this.hasStayed = true;
    return this.unjudged !== undefined || account.hasPaid;
  }

  /** Charges the last stay for a deputy that goes on tracing the process at home, which loses as much time again. */
  noteTracing(deputyMs: number): void {
    if (this.traced === undefined) return;
    const { account, deputyMs: beforeMs = deputyMs } = this.traced;
    this.traced = { account, deputyMs };
    if (deputyMs === beforeMs) return;
    account.update({ ...account.times, homeMs: account.times.homeMs + 2 * (deputyMs - beforeMs) }, this.node.now());
    if (account.isLosing) this.program.history.noteEnd(account);
  }

  noteExit(): void {
    this.judge();
    this.program.history.noteRun(this.usedMs);
  }

  private judge(latest?: StayAccount): void {
    for (const stay of [latest, this.unjudged]) if (stay !== undefined) this.program.history.noteEnd(stay);
    this.unjudged = undefined;
  }

  /** These files can block, so the balancer does not wait for them. */
  private async identify(process: ProcessInfo, onIdentified: () => void): Promise<void> {
    this.name = process.name;
    this.isIdentified = false;
    try {
      const program = await this.programOf(process);
      program.history.noteWorkAtHome(this.usedMs);
      if (this.trial === undefined) this.program = program;
      this.sharedBytes = process.isForked && process.memory >= minSharingBytes ? await readSharedBytes(process.pid) : 0;
      this.isIdentified = true;
      onIdentified();
    } catch (error) {
      this.isIdentified = true;
      if (isRunning(process))
        this.node.log('debug', 'adoption.unnamed', { pid: process.pid, reason: errorMessage(error) });
    }
  }
}

/** Returns the other processes' part of the memory that it has inherited by fork: proc_pid_smaps(5). */
async function readSharedBytes(pid: number): Promise<number> {
  const text = await readFile(`/proc/${pid}/smaps_rollup`, 'latin1');
  const bytes = (field: string): number => 1024 * Number(new RegExp(`^${field}: +(\\d+)`, 'm').exec(text)?.[1] ?? 0);
  return bytes('Anonymous') - bytes('Pss_Anon');
}
