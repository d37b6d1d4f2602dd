// Takes in the deputies of this node: processes of mosrun, and those that adopted programs have left behind.
// The job of a new deputy is begun (beginning.ts). The job of any other is in the table, and connects by itself (home.ts).

import { existsSync, mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { FarmError, sentence } from '../../../base/errors.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import { statOf } from '../criu/processes.ts';
import type { ThisNode } from '../job/this-node.ts';
import type { BeginningOptions, Fresh } from './beginning.ts';
import { beginJob } from './beginning.ts';
import type { Caller } from './caller.ts';
import { makeDeputiesDirectory, removeEntry, watchDeputies } from './deputies-directory.ts';
import { callerOf, Deputy } from './deputy.ts';
import { drainedByDeputy, isShortage } from './deputy-files.ts';
import type { Home } from './home.ts';
import { lostStatus } from './home.ts';
import type { HomeJob } from './home-table.ts';
import { deputyOf, isOfSameProcess, jobIdOf } from './specification.ts';

export const deputiesDirectory = '/run/farm-agent/deputies';
/** Returns the directory for the deputies of adopted programs. The agent makes their files, and no other user can take their names first. */
export const adoptedDirectory = (deputies = deputiesDirectory): string => join(dirname(deputies), 'adopted');
/** Most deputies of a node. A user with so many jobs has made a mistake in a loop, and each deputy takes a handful of the agent's descriptors. */
const deputiesMax = 1000;
/** Exit status of mosrun itself, for wrong usage and for a job that could not be started. */
const unable = 2;

export interface DeputiesOptions extends Omit<BeginningOptions, 'table'> {
  readonly directory: string;
  /** Called when a job that has checkpoints has ended. */
  readonly ended: (job: HomeJob, status: number) => void;
}

/** The deputies on this node. The constructor throws a system error if their directory cannot be created. */
export class Deputies {
  private readonly node: ThisNode;
  private readonly home: Home;
  private readonly options: DeputiesOptions;
  private readonly adoptedPath: string;
  /** The deputies by their pids, which are the names of their directories. */
  private readonly deputies = new Map<string, Deputy | 'opening'>();
  /** Deputies that could not be opened, for want of descriptors for example, and that the log has named. */
  private readonly unreadable = new Set<string>();
  private isStopped = false;
  private readonly stopWatchers: readonly (() => void)[];

  constructor(node: ThisNode, home: Home, options: DeputiesOptions) {
    this.node = node;
    this.home = home;
    this.options = options;
    this.adoptedPath = adoptedDirectory(options.directory);
    makeDeputiesDirectory(options.directory);
    mkdirSync(this.adoptedPath, { recursive: true, mode: 0o711 });
    for (const id of home.table.known()) {
      const path = this.pathOf(deputyOf(id));
      const stat = existsSync(path) ? statOf(Number(deputyOf(id))) : undefined;
      if (stat !== undefined && isOfSameProcess(id, jobIdOf(node.self, stat))) continue;
      removeEntry(path);
      this.abandon(id);
    }
    this.stopWatchers = [
      watchDeputies(
        options.directory,
        node.log,
        (name) => void this.accept(name),
        () => this.poll(),
      ),
      watchDeputies(this.adoptedPath, node.log, (name) => void this.accept(name)),
    ];
  }

  /** Stops accepting new deputies. */
  stop(): void {
    this.isStopped = true;
    this.home.stop();
    for (const end of this.stopWatchers) end();
  }

  /** Hands the deputies over to the next agent. */
  async leave(): Promise<void> {
    await this.home.leave();
    for (const deputy of this.opened()) await deputy.leave();
  }

  private pathOf(name: string): string {
    const isEntered = [...this.home.table.jobs.values()].some(({ spec }) => spec.adopted && String(spec.deputy) === name);
    return join(isEntered || existsSync(join(this.adoptedPath, name)) ? this.adoptedPath : this.options.directory, name);
  }

  private async accept(name: string): Promise<void> {
    if (this.isStopped || this.deputies.has(name)) return;
    const path = this.pathOf(name);
    /** True if the process is being adopted now, and this directory is one that somebody else has made in its name. */
    const isImpostor = (): boolean => this.pathOf(name) !== path;
    // inotify also tells when a directory is gone.
    if (!existsSync(path)) return;
    this.deputies.set(name, 'opening');
    try {
      await drainedByDeputy(path, () => this.isStopped || isImpostor());
      if (this.isStopped) return;
      const caller = await callerOf(Number(name), dirname(path) === this.adoptedPath);
      if (isImpostor()) throw new FarmError('job.files', `process ${name} is no mosrun`);
      const deputy = this.open(path, caller);
      this.deputies.set(name, deputy);
      this.unreadable.delete(name);
      if (this.deputies.size > deputiesMax) deputy.end(unable, new FarmError('job.many', `this node has ${deputiesMax} jobs already`));
    } catch (error) {
      this.deputies.delete(name);
      this.refuse(name, path, error);
    }
  }

  private open(path: string, caller: Caller): Deputy {
    const id = jobIdOf(this.node.self, caller);
    const deputy = new Deputy(path, caller, {
      ready: (streams, window) => {
        this.begin(deputy, { id, caller, streams, window }).catch((error: unknown) => {
          if (this.isStopped) return; // the job may have begun all the same: the next agent waits for it
          const known = error instanceof FarmError ? error : new FarmError('job.fault', sentence(error));
          this.node.log('warn', 'job.failed', { job: id, code: known.code, reason: known.message });
          deputy.end(unable, known);
          this.home.drop(id, { status: unable, why: known.message });
        });
      },
      stopped: (isStopped) => {
        if (this.home.table.jobs.has(id)) this.home.table.change(this.home.table.get(id), { state: isStopped ? 'stopped' : 'running' });
      },
      ended: ({ status, cpuTime }) => {
        this.node.log('info', 'job.ended', { job: id, status, cpuTime });
        this.finish(id, status);
      },
      gone: () => {
        this.deputies.delete(String(caller.pid));
        this.abandonAll(String(caller.pid));
      },
      fault: (reason) => this.node.log('warn', 'job.streams', { job: id, reason }),
    });
    return deputy;
  }

  private async begin(deputy: Deputy, fresh: Fresh): Promise<void> {
    const { id, window } = fresh;
    const last = this.home.table.last(id);
    if (last !== undefined) return deputy.end(last.status, last.why === undefined ? undefined : new FarmError('job.lost', last.why));
    this.home.deputies.set(id, deputy);
    const left = this.home.table.left(id);
    if (left !== undefined) deputy.streams?.goOn(left);
    const known = [...this.home.table.jobs.keys()].find((old) => isOfSameProcess(old, id));
    if (known === undefined) await beginJob(this.node, fresh, { ...this.options, table: this.home.table }, () => this.isStopped);
    else if (known !== id) {
      this.home.table.remove(known); // the job's program has run already
      this.home.giveUp(id, `this node is number ${this.node.self} now, and was another when it began`);
    } else if (window !== undefined) deputy.streams?.control({ window }); // the size may have changed while there was no agent
  }

  private finish(id: JobId, status: number): void {
    const job = this.home.table.jobs.get(id);
    if (job?.checkpoint !== undefined) this.options.ended(job, status);
    this.home.drop(id, { status });
  }

  /** Removes a directory without a deputy: it was left over, or is not what it should be. After a shortage the next look, in a second, tries again. */
  private refuse(name: string, path: string, error: unknown): void {
    if (isShortage(error)) {
      if (!this.unreadable.has(name)) this.node.log('warn', 'deputy.unreadable', { file: path, reason: sentence(error) });
      this.unreadable.add(name);
      return;
    }
    this.node.log('warn', 'deputy.refused', { file: path, reason: sentence(error) });
    const isOwn = this.pathOf(name) === path;
    removeEntry(path);
    if (isOwn) this.abandonAll(name);
  }

  /** Forgets a job whose deputy has ended unseen. The job hears that nobody waits for it as it connects its streams. */
  private abandon(id: JobId): void {
    if (this.home.table.jobs.has(id)) this.node.log('warn', 'job.forsaken', { job: id });
    this.finish(id, lostStatus);
    this.home.table.remove(id); // nobody is left to hear of its end
  }

  /** Forgets the jobs of a deputy that has ended. A connected job stays known until it has ended, too: the order to end may have a long way. */
  private abandonAll(name: string): void {
    for (const id of this.home.table.known()) if (deputyOf(id) === name && !this.home.deputies.has(id)) this.abandon(id);
  }

  private opened(): readonly Deputy[] {
    return [...this.deputies.values()].filter((deputy) => deputy !== 'opening');
  }

  private poll(): void {
    for (const deputy of this.opened()) deputy.look();
  }
}
