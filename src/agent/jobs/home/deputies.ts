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

/** Throws system errors where the directory cannot be made. `stop` takes no more deputies; `leave` leaves the others to the next agent. */
export function takeDeputies(node: ThisNode, home: Home, options: DeputiesOptions): { stop(): void; leave(): Promise<void> } {
  const { self, log } = node;
  const { table } = home;
  const { directory } = options;
  const adopted = adoptedDirectory(directory);
  makeDeputiesDirectory(directory);
  mkdirSync(adopted, { recursive: true, mode: 0o711 });
  /** The deputies by their pids, which are the names of their directories. */
  const deputies = new Map<string, Deputy | 'opening'>();
  /** Deputies that could not be opened, for want of descriptors for example, and that the log has named. */
  const unreadable = new Set<string>();
  let isClosed = false;

  function pathOf(name: string): string {
    const isEntered = [...table.jobs.values()].some(({ spec }) => spec.adopted && String(spec.deputy) === name);
    return join(isEntered || existsSync(join(adopted, name)) ? adopted : directory, name);
  }

  async function take(name: string): Promise<void> {
    if (isClosed || deputies.has(name)) return;
    const path = pathOf(name);
    /** True if the process is being adopted now, and this directory is one that somebody else has made in its name. */
    const isFalse = (): boolean => pathOf(name) !== path;
    // inotify also tells when a directory is gone.
    if (!existsSync(path)) return;
    deputies.set(name, 'opening');
    try {
      await drainedByDeputy(path, () => isClosed || isFalse());
      if (isClosed) return;
      const caller = await callerOf(Number(name), dirname(path) === adopted);
      if (isFalse()) throw new FarmError('job.files', `process ${name} is no mosrun`);
      const deputy = open(path, caller);
      deputies.set(name, deputy);
      unreadable.delete(name);
      if (deputies.size > deputiesMax) deputy.end(unable, new FarmError('job.many', `this node has ${deputiesMax} jobs already`));
    } catch (error) {
      deputies.delete(name);
      refuse(name, path, error);
    }
  }

  function open(path: string, caller: Caller): Deputy {
    const id = jobIdOf(self, caller);
    const deputy = new Deputy(path, caller, {
      ready(streams, window) {
        begin(deputy, { id, caller, streams, window }).catch((error: unknown) => {
          if (isClosed) return; // the job may have begun all the same: the next agent waits for it
          const known = error instanceof FarmError ? error : new FarmError('job.fault', sentence(error));
          log('warn', 'job.failed', { job: id, code: known.code, reason: known.message });
          deputy.end(unable, known);
          home.drop(id, { status: unable, why: known.message });
        });
      },
      stopped(isStopped) {
        if (table.jobs.has(id)) table.change(table.get(id), { state: isStopped ? 'stopped' : 'running' });
      },
      ended({ status, cpuTime }) {
        log('info', 'job.ended', { job: id, status, cpuTime });
        finish(id, status);
      },
      gone() {
        deputies.delete(String(caller.pid));
        forsakeAll(String(caller.pid));
      },
      fault: (reason) => log('warn', 'job.streams', { job: id, reason }),
    });
    return deputy;
  }

  async function begin(deputy: Deputy, fresh: Fresh): Promise<void> {
    const { id, window } = fresh;
    const last = table.last(id);
    if (last !== undefined) return deputy.end(last.status, last.why === undefined ? undefined : new FarmError('job.lost', last.why));
    home.deputies.set(id, deputy);
    const left = table.left(id);
    if (left !== undefined) deputy.streams?.goOn(left);
    const known = [...table.jobs.keys()].find((old) => isOfSameProcess(old, id));
    if (known === undefined) await beginJob(node, fresh, { ...options, table }, () => isClosed);
    else if (known !== id) {
      table.remove(known); // the job's program has run already
      home.giveUp(id, `this node is number ${self} now, and was another when it began`);
    } else if (window !== undefined) deputy.streams?.control({ window }); // the size may have changed while there was no agent
  }

  function finish(id: JobId, status: number): void {
    const job = table.jobs.get(id);
    if (job?.checkpoint !== undefined) options.ended(job, status);
    home.drop(id, { status });
  }

  /** Removes a directory without a deputy: it was left over, or is not what it should be. After a shortage the next look, in a second, tries again. */
  function refuse(name: string, path: string, error: unknown): void {
    if (isShortage(error)) {
      if (!unreadable.has(name)) log('warn', 'deputy.unreadable', { file: path, reason: sentence(error) });
      unreadable.add(name);
      return;
    }
    log('warn', 'deputy.refused', { file: path, reason: sentence(error) });
    const isOwn = pathOf(name) === path;
    removeEntry(path);
    if (isOwn) forsakeAll(name);
  }

  /** Forgets a job whose deputy has ended unseen. The job hears that nobody waits for it as it connects its streams. */
  function forsake(id: JobId): void {
    if (table.jobs.has(id)) log('warn', 'job.forsaken', { job: id });
    finish(id, lostStatus);
    table.remove(id); // nobody is left to hear of its end
  }

  /** Forgets the jobs of a deputy that has ended. A connected job stays known until it has ended, too: the order to end may have a long way. */
  function forsakeAll(name: string): void {
    for (const id of table.known()) if (deputyOf(id) === name && !home.deputies.has(id)) forsake(id);
  }

  for (const id of table.known()) {
    const path = pathOf(deputyOf(id));
    const stat = existsSync(path) ? statOf(Number(deputyOf(id))) : undefined;
    if (stat !== undefined && isOfSameProcess(id, jobIdOf(self, stat))) continue;
    removeEntry(path);
    forsake(id);
  }

  const opened = (): readonly Deputy[] => [...deputies.values()].filter((deputy) => deputy !== 'opening');
  const look = (): void => {
    for (const deputy of opened()) deputy.look();
  };
  const watches = [watchDeputies(directory, log, (name) => void take(name), look), watchDeputies(adopted, log, (name) => void take(name))];

  return {
    stop() {
      isClosed = true;
      home.stop();
      for (const end of watches) end();
    },
    async leave() {
      await home.leave();
      for (const deputy of opened()) await deputy.leave();
    },
  };
}
