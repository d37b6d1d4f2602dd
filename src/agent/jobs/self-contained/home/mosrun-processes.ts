// Accepts the mosrun processes that wait for this node's self-contained jobs. A new one's job is started
// (start-job.ts); a known job reconnects by itself (home.ts).
//
// Stored and released names call such a process "deputy": the directory, the key of a job's spec, and the events. It has
// nothing to do with the program in src/deputy.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage, FarmError } from '../../../../base/errors.ts';
import type { JobId } from '../../../../cluster/job-id.ts';
import { isOfSameProcess, jobIdOf, mosrunPidOf } from '../../mosrun/job-ids.ts';
import { createRequestDirectory, isResourceError, removeEntry, watchRequests } from '../../mosrun/request-directory.ts';
import type { ThisNode } from '../../node/this-node.ts';
import { statOf } from '../../proc/processes.ts';
import type { Caller } from './caller.ts';
import type { Home } from './home.ts';
import { lostStatus } from './home.ts';
import type { HomeJob } from './home-table.ts';
import { waitForMosrunDrain } from './mosrun-files.ts';
import { callerOf, MosrunProcess } from './mosrun-process.ts';
import type { NewMosrun, StartJobOptions } from './start-job.ts';
import { startMosrunJob } from './start-job.ts';

/** Guards against runaway loops: each mosrun process costs the agent several descriptors. */
const maxMosruns = 1000;
/** mosrun's exit status for usage errors and failed starts. */
const startFailureStatus = 2;

export interface MosrunProcessesOptions extends Omit<StartJobOptions, 'table'> {
  readonly directory: string;
  /** Called when a job that has checkpoints has ended. */
  readonly ended: (job: HomeJob, status: number) => void;
}

/** The mosrun processes on this node. The constructor throws a system error if their directory cannot be created. */
export class MosrunProcesses {
  private readonly node: ThisNode;
  private readonly home: Home;
  private readonly options: MosrunProcessesOptions;
  /** Keyed by pid, the directory name. */
  private readonly mosruns = new Map<string, MosrunProcess | 'opening'>();
  /** Mosrun processes whose failure to open (e.g. out of descriptors) is already logged. */
  private readonly unreadable = new Set<string>();
  private isStopped = false;
  private readonly stopWatching: () => void;

  constructor(node: ThisNode, home: Home, options: MosrunProcessesOptions) {
    this.node = node;
    this.home = home;
    this.options = options;
    createRequestDirectory(options.directory);
    for (const id of home.table.known()) {
      const path = this.pathOf(mosrunPidOf(id));
      const stat = existsSync(path) ? statOf(Number(mosrunPidOf(id))) : undefined;
      if (stat !== undefined && isOfSameProcess(id, jobIdOf(node.self, stat))) continue;
      removeEntry(path);
      this.abandon(id);
    }
    this.stopWatching = watchRequests(
      options.directory,
      node.log,
      (name) => void this.accept(name),
      () => this.poll(),
    );
  }

  /** Stops accepting new mosrun processes. */
  stop(): void {
    this.isStopped = true;
    this.home.stop();
    this.stopWatching();
  }

  /** Hands the mosrun processes over to the next agent. */
  async leave(): Promise<void> {
    await this.home.leave();
    for (const mosrun of this.opened()) await mosrun.leave();
  }

  private pathOf(name: string): string {
    return join(this.options.directory, name);
  }

  private async accept(name: string): Promise<void> {
    if (this.isStopped || this.mosruns.has(name)) return;
    const path = this.pathOf(name);
    // inotify also reports deletions.
    if (!existsSync(path)) return;
    this.mosruns.set(name, 'opening');
    try {
      await waitForMosrunDrain(path, () => this.isStopped);
      if (this.isStopped) return;
      const caller = await callerOf(Number(name), false);
      const mosrun = this.open(path, caller);
      this.mosruns.set(name, mosrun);
      this.unreadable.delete(name);
      if (this.mosruns.size > maxMosruns)
        mosrun.end(startFailureStatus, new FarmError('job.many', `this node has ${maxMosruns} jobs already`));
    } catch (error) {
      this.mosruns.delete(name);
      this.refuse(name, path, error);
    }
  }

  private open(path: string, caller: Caller): MosrunProcess {
    const id = jobIdOf(this.node.self, caller);
    const mosrun = new MosrunProcess(path, caller, {
      ready: (streams, window) => {
        this.startOrResume(mosrun, { id, caller, streams, window }).catch((error: unknown) => {
          if (this.isStopped) return; // the job may have started anyway; the next agent waits for it
          const known = error instanceof FarmError ? error : new FarmError('job.fault', errorMessage(error));
          this.node.log('warn', 'job.failed', { job: id, code: known.code, reason: known.message });
          mosrun.end(startFailureStatus, known);
          this.home.drop(id, { status: startFailureStatus, why: known.message });
        });
      },
      stopped: (isStopped) => {
        if (this.home.table.jobs.has(id))
          this.home.table.change(this.home.table.get(id), { state: isStopped ? 'stopped' : 'running' });
      },
      ended: ({ status, cpuTime }) => {
        this.node.log('info', 'job.ended', { job: id, status, cpuTime });
        this.finish(id, status);
      },
      gone: () => {
        this.mosruns.delete(String(caller.pid));
        this.abandonAll(String(caller.pid));
      },
      onError: (reason) => this.node.log('warn', 'job.streams', { job: id, reason }),
    });
    return mosrun;
  }

  private async startOrResume(mosrun: MosrunProcess, fresh: NewMosrun): Promise<void> {
    const { id, window } = fresh;
    const last = this.home.table.last(id);
    if (last !== undefined)
      return mosrun.end(last.status, last.why === undefined ? undefined : new FarmError('job.lost', last.why));
    this.home.mosruns.set(id, mosrun);
    const left = this.home.table.left(id);
    if (left !== undefined) mosrun.streams?.restoreState(left);
    const known = this.home.table.jobs.keys().find((old) => isOfSameProcess(old, id));
    if (known === undefined)
      await startMosrunJob(this.node, fresh, { ...this.options, table: this.home.table }, () => this.isStopped);
    else if (known !== id) {
      this.home.table.remove(known); // the job's program has run already
      this.home.giveUp(id, `this node's id has changed to ${this.node.self} since the job began`);
    } else if (window !== undefined) mosrun.streams?.control({ window }); // the size may have changed while there was no agent
  }

  private finish(id: JobId, status: number): void {
    const job = this.home.table.jobs.get(id);
    if (job?.checkpoint !== undefined) this.options.ended(job, status);
    this.home.drop(id, { status });
  }

  /** Removes a stale or invalid mosrun process directory. Resource shortages are retried on the next poll. */
  private refuse(name: string, path: string, error: unknown): void {
    if (isResourceError(error)) {
      if (!this.unreadable.has(name))
        this.node.log('warn', 'deputy.unreadable', { file: path, reason: errorMessage(error) });
      this.unreadable.add(name);
      return;
    }
    this.node.log('warn', 'deputy.refused', { file: path, reason: errorMessage(error) });
    removeEntry(path);
    this.abandonAll(name);
  }

  /** Forgets a job whose mosrun process has vanished. The job is rejected when it reconnects its streams. */
  private abandon(id: JobId): void {
    if (this.home.table.jobs.has(id)) this.node.log('warn', 'job.forsaken', { job: id });
    this.finish(id, lostStatus);
    this.home.table.remove(id); // no mosrun process remains to collect the exit status
  }

  /**
   * Forgets an exited mosrun process's jobs. Connected jobs stay until they exit, since the kill request may be slow to
   * arrive.
   */
  private abandonAll(name: string): void {
    for (const id of this.home.table.known())
      if (mosrunPidOf(id) === name && !this.home.mosruns.has(id)) this.abandon(id);
  }

  private opened(): readonly MosrunProcess[] {
    return [...this.mosruns.values()].filter((mosrun) => mosrun !== 'opening');
  }

  private poll(): void {
    for (const mosrun of this.opened()) mosrun.poll();
  }
}
