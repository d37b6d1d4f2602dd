// Keeps the processes of a mosrun job on the node that its user has chosen. They start at home, and come home for some
// system calls, so they are sent there again and again.
import { errorMessage, FarmError } from '../../../base/errors.ts';
import { inParallel } from '../../../base/in-parallel.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import { mosrunNames } from '../../../cluster/mosrun-names.ts';
import type { ThisNode } from '../node/this-node.ts';
import { statOf } from '../proc/processes.ts';
import type { AdoptedProcess } from './adopted-process.ts';
import { tickMs } from './computing.ts';
import type { MosrunJobs } from './mosrun-jobs.ts';
import { namedBy } from './permitted-nodes.ts';
import { isRefusal } from './reservation.ts';

/** Also the minimum age of a job: loading its libraries would bring it home. */
const intervalMs = 250;
/** A job's further processes follow the first once they have used this much CPU time. Most end sooner. */
const minFollowerCpuMs = 100;
/** A node has only a few ports for arriving processes. */
const maxConcurrentMoves = 4;

/** Implemented by adoptions.ts. */
export interface MovableProcesses {
  track(pid: number): AdoptedProcess | undefined;
  isAway(pid: number): boolean;
  isLocked(pid: number): boolean;
  /**
   * Moves a process at its user's request. `namingUid`: the user who has named the node, and so consents, unless the
   * balancer has chosen it. Resolves with the error if the move fails.
   */
  move(id: JobId, to: number, namingUid: number | undefined): Promise<unknown>;
}

export class JobPlacement {
  private readonly node: ThisNode;
  private readonly jobs: MosrunJobs;
  private readonly processes: MovableProcesses;
  /** The moves of `placeAll` that are in progress, by pid. */
  private readonly pending = new Map<number, Promise<void>>();
  private isRoundDue = false;

  constructor(node: ThisNode, jobs: MosrunJobs, processes: MovableProcesses) {
    this.node = node;
    this.jobs = jobs;
    this.processes = processes;
  }

  start(): void {
    this.jobs.onAdd(() => this.scheduleRound());
    this.scheduleRound();
  }

  /** Moves a process at its user's request, with its descendants. Resolves with any error. */
  async moveOnRequest(one: AdoptedProcess, to: number, chooser: 'user' | 'balancer'): Promise<unknown> {
    const { jobs } = this;
    const { pid } = one.record;
    const namingUid = chooser === 'user' ? one.read()?.uids[0] : undefined;
    const before = jobs.of(pid);
    jobs.assign(before, undefined);
    await this.pending.get(pid);
    const error = await this.processes.move(one.id, to, namingUid);
    if (error !== undefined) {
      jobs.assign(jobs.startedAs(pid), before?.node);
      return error;
    }
    const [, ...others] = jobs.processesFrom(pid);
    const errors = await inParallel(others, maxConcurrentMoves, (other) => this.moveDescendant(other, to, namingUid));
    if (chooser === 'user') jobs.setNamed(jobs.startedAs(pid), one.record.named);
    jobs.assign(jobs.startedAs(pid), to === this.node.self ? undefined : to);
    return errors.find((each) => each !== undefined);
  }

  /** Rounds go on for as long as there is a job. */
  private scheduleRound(): void {
    if (this.isRoundDue || this.jobs.all().length === 0) return;
    this.isRoundDue = true;
    this.node.after(intervalMs, () => {
      this.isRoundDue = false;
      this.scheduleRound();
      try {
        this.placeAll();
      } catch (error) {
        this.node.log('error', 'move.round', { reason: errorMessage(error) });
      }
    });
  }

  private placeAll(): void {
    for (const { pid: first, node, began } of this.jobs.all()) {
      if (node === undefined || Date.now() - began < intervalMs) continue;
      for (const pid of [first, ...this.followersOf(first)]) {
        const one = this.processes.track(pid);
        if (one !== undefined && this.isDue(one) && one.isPermittedOn(node))
          this.pending.set(pid, this.place(one, first, node));
      }
    }
  }

  private isDue(one: AdoptedProcess): boolean {
    if (!one.isHome || one.goingTo !== undefined || one.backoffUntil > this.node.now()) return false;
    const name = one.read()?.name;
    return name !== undefined && !mosrunNames.includes(name);
  }

  /** If the node refuses, a job that is not locked is left to the balancer. */
  private async place(one: AdoptedProcess, first: number, to: number): Promise<void> {
    const { pid } = one.record;
    const uid = one.read()?.uids[0];
    const isNamed = namedBy(uid, this.jobs.startedAs(first)?.named).includes(to);
    const error = await this.processes.move(one.id, to, isNamed ? uid : undefined);
    this.pending.delete(pid);
    if (isRefusal(error) && !this.processes.isLocked(pid)) this.jobs.assign(this.jobs.startedAs(first), undefined);
  }

  private followersOf(first: number): readonly number[] {
    const [, ...others] = this.jobs.processesFrom(first);
    return others.filter((pid) => this.hasComputed(pid));
  }

  private hasComputed(pid: number): boolean {
    return (statOf(pid)?.ticks ?? 0) * tickMs >= minFollowerCpuMs || this.processes.isAway(pid);
  }

  /** It is no error if a process stays that has hardly computed, such as one that is just starting. */
  private async moveDescendant(pid: number, to: number, namingUid: number | undefined): Promise<FarmError | undefined> {
    await this.pending.get(pid);
    const one = this.processes.track(pid);
    const error = one && (await this.processes.move(one.id, to, namingUid));
    if (error === undefined || one?.read() === undefined || !this.hasComputed(pid)) return undefined;
    return new FarmError('process.immovable', `its process ${pid} did not move with it: ${errorMessage(error)}`);
  }
}
