// Records the ordinary mosrun jobs of this node. Such a job is an ordinary process with its descendants, and the
// options of its mosrun apply to each of them. The records are in /run, for the next agent.
import { chownSync, existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { removeTree } from '../../../base/files/remove-tree.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import { jobIdOf, mosrunPidOf } from '../mosrun/job-ids.ts';
import { childrenOf, statOf } from '../proc/processes.ts';
import { isRunning } from './deputy-program.ts';
import { ancestorsOf } from './process-info.ts';
import { findRecords, type MosrunJob, type NamedNodes, readMosrunJob, writeState } from './state-files.ts';

/** Users can open the file that is theirs, but list nothing. */
const directoryMode = 0o711;
/** An empty directory among the records, which the first job since the boot creates. */
const usedMark = 'used';

export class MosrunJobs {
  /** True once a job has started. Its descendants may outlive it. */
  hasHadAny: boolean;
  /** Keyed by the pid of the first process. */
  private readonly jobs = new Map<number, MosrunJob>();
  private readonly directory: string;
  private readonly listeners: (() => void)[] = [];

  constructor(directory: string) {
    this.directory = directory;
    mkdirSync(directory, { recursive: true, mode: directoryMode });
    for (const job of findRecords(directory, readMosrunJob)) this.jobs.set(job.pid, job);
    this.hasHadAny = this.jobs.size > 0 || existsSync(join(directory, usedMark));
  }

  /** Calls `listener` after each `add`. */
  onAdd(listener: () => void): void {
    this.listeners.push(listener);
  }

  all(): readonly MosrunJob[] {
    return [...this.jobs.values()];
  }

  /** Returns the job whose first process this is. */
  startedAs(pid: number): MosrunJob | undefined {
    const job = this.jobs.get(pid);
    return job !== undefined && job.start === statOf(pid)?.start ? job : undefined;
  }

  /** Returns the job with this id, on the node `home`. */
  withId(home: number, id: JobId): MosrunJob | undefined {
    const job = this.startedAs(Number(mosrunPidOf(id)));
    return job !== undefined && jobIdOf(home, job) === id ? job : undefined;
  }

  /** Returns the innermost job that a process belongs to. */
  of(pid: number): MosrunJob | undefined {
    if (this.jobs.size === 0) return undefined;
    return [pid, ...ancestorsOf(pid)].map((each) => this.startedAs(each)).find((job) => job !== undefined);
  }

  /** Returns a process and its descendants, without those of nested jobs. */
  processesFrom(pid: number): readonly number[] {
    return [pid, ...childrenOf(pid).flatMap((child) => (this.startedAs(child) ? [] : this.processesFrom(child)))];
  }

  /** Records a job. Returns the path of a file with `command`, which only the user `uid` can read. */
  add(job: MosrunJob, uid: number, command: Buffer): string {
    this.remove(job.pid);
    mkdirSync(join(this.directory, usedMark), { recursive: true });
    this.hasHadAny = true;
    const file = join(this.directoryOf(job.pid), 'command');
    mkdirSync(this.directoryOf(job.pid), { mode: directoryMode });
    this.save(job);
    writeFileSync(file, command, { mode: 0o400 });
    chownSync(file, uid, 0);
    for (const listener of this.listeners) listener();
    return file;
  }

  /** Sets the node where the job's processes are to compute. Undefined leaves them to the balancer. */
  assign(job: MosrunJob | undefined, node: number | undefined): void {
    if (job !== undefined && job.node !== node) this.save({ ...job, node });
  }

  /** Replaces the nodes that the job's user has named. */
  setNamed(job: MosrunJob | undefined, named: NamedNodes | undefined): void {
    if (job !== undefined) this.save({ ...job, named });
  }

  remove(pid: number): void {
    this.jobs.delete(pid);
    // biome-ignore lint/plugin/recursiveDeletion: the agent has made it in the node's /run
    removeTree(this.directoryOf(pid));
  }

  /** Forgets the jobs whose first process has ended, and returns them. */
  prune(): readonly MosrunJob[] {
    const ended = this.all().filter((job) => !isRunning(job));
    for (const { pid } of ended) this.remove(pid);
    return ended;
  }

  private save(job: MosrunJob): void {
    this.jobs.set(job.pid, job);
    writeState(this.directoryOf(job.pid), 'record', JSON.stringify(job));
  }

  private directoryOf(pid: number): string {
    return join(this.directory, String(pid));
  }
}
