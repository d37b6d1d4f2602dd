// Takes in the deputies of this node, which are mosrun processes that wait for jobs, and gets these jobs to run.
// A job is started somewhere (beginning.ts), connected again after a change of agents (inherited.ts), or restored from a checkpoint.
import { existsSync, mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { FarmError, sentence } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import type { JobId } from '../../cluster/job-id.ts';
import { statOf } from '../criu/processes.ts';
import type { Attach, Attached, JobEngine, RunningJob } from '../job/types.ts';
import type { Link } from '../link/link.ts';
import type { JobSpec } from '../messages/job-spec.ts';
import type { Wishes } from '../messages/luggage.ts';
import { readStreamsHeader, streamsPurpose } from '../messages/streams.ts';
import { type Adoptees, expectAdoptees } from './adoptees.ts';
import { type AwaitedOptions, awaitJobs, type HomeJobs } from './awaited.ts';
import { beginSomewhere } from './beginning.ts';
import type { Caller } from './caller.ts';
import { makeDeputiesDirectory, removeEntry, watchDeputies } from './deputies-directory.ts';
import { callerOf, type Deputy, lostStatus, openDeputy } from './deputy.ts';
import { drainedByDeputy, isShortage } from './deputy-files.ts';
import { hostGuests } from './guests.ts';
import { openHomeTable } from './home-table.ts';
import { inheritJobs, type TakeFound } from './inherited.ts';
import { type MapNodes, parseMosrun } from './mosrun-options.ts';
import { deputyOf, type HomeOfJob, isOfSameProcess, jobIds, specOf } from './specification.ts';

const deputiesDirectory = '/run/farm-agent/deputies';
/** Returns the directory for the deputies of adopted programs. The agent makes their files, and no other user can take their names first. */
export const adoptedDirectory = (deputies = deputiesDirectory): string => join(dirname(deputies), 'adopted');
/** Most deputies of a node. A user with so many jobs has made a mistake in a loop, and each deputy takes a handful of the agent's descriptors. */
const deputiesMax = 1000;
/** Exit status of mosrun itself, for wrong usage and for a job that could not be started. */
const unable = 2;

export interface DeputiesOptions extends Pick<AwaitedOptions, 'lost' | 'ended'> {
  readonly self: number;
  readonly hostname: string;
  /** The nodes that mosrun takes by name. Default: none. */
  readonly nodes?: MapNodes;
  readonly directory?: string;
  readonly link: Link;
  readonly engine: Pick<JobEngine, 'start'>;
  readonly log: Log;
  /** Returns the node where this job would do best, for mosrun -b. Default: this node. */
  readonly place?: (spec: JobSpec, options: Wishes) => Promise<number>;
  /** Returns the mounts of this node that jobs see. */
  readonly mounts: () => Promise<readonly string[]>;
  /** The image that this node has booted, as in JobSpec. Default: not known. */
  readonly image?: string;
  /** Called when a job of any home has been started on this node: from now on it may be moved. */
  readonly started?: (job: RunningJob, attached: Attached, options: Wishes) => void;
  readonly takeFound?: TakeFound;
  /** Prepares the job `old` to be restored for this caller, under a new id (mosrun -R). `Restored.run` starts it. Throws `FarmError`. */
  readonly restore?: (old: JobId, fresh: { readonly id: JobId; readonly caller: Caller; readonly window: JobSpec['window'] }) => Promise<Restored>;
}

/** A job that came out of a checkpoint. */
export interface Restored {
  readonly spec: JobSpec;
  readonly options: Wishes;
  /** Runs the job; its streams connect with their deputy. */
  readonly run: () => Promise<void>;
}

export interface Deputies extends HomeJobs, Pick<Adoptees, 'expect'> {
  /** Connects the streams of a job that has come to this node; the job's home learns of the move by this. */
  readonly attach: Attach;
  /** Ends a copy of a job that runs here, because that copy is not the job any more. */
  discard(id: JobId): Promise<void>;
  /** Kills the jobs that run here and whose home is down. */
  homeGone(home: number): Promise<void>;
  close(): Promise<void>;
}

/** Throws system errors where `directory` cannot be made. */
export async function startDeputies(options: DeputiesOptions): Promise<Deputies> {
  const { self, hostname, link, log, directory = deputiesDirectory } = options;
  makeDeputiesDirectory(directory);
  const adopted = adoptedDirectory(directory);
  mkdirSync(adopted, { recursive: true, mode: 0o711 });
  const table = openHomeTable(join(dirname(directory), 'homes'));
  const deputies = new Map<string, Deputy | 'opening'>();
  /** Deputies that could not be opened, for want of descriptors for example, and that the log has named. */
  const unreadable = new Set<string>();
  const idOf = await jobIds(self);
  let isClosed = false;
  const guests = hostGuests(options);
  const awaited = awaitJobs({ ...options, table, hasProcess: (name) => deputies.has(name) });
  const adoptees = expectAdoptees({ table, attach: guests.attach, homeOf });
  const takeFound: TakeFound = (id) => (adoptees.came(id) ? 'undecided' : options.takeFound?.(id));
  const inherited = inheritJobs({ ...options, takeFound, table, guests, lose: awaited.lose, forget: (id) => awaited.finish(id, lostStatus) });

  link.serve(streamsPurpose, (from, header, stream) => {
    if (!isClosed) return awaited.connect(from, readStreamsHeader(header), stream);
    stream.destroy(); // the next agent takes the job's next attempt to connect
  });

  /** Returns the directory of the deputy with this pid. */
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
    let id: JobId | undefined;
    try {
      await drainedByDeputy(path, () => isClosed || isFalse());
      if (isClosed) return;
      const caller = await callerOf(Number(name), dirname(path) === adopted);
      if (isFalse()) throw new FarmError('job.files', `process ${name} is no mosrun`);
      const deputy: Deputy = openDeputy(path, caller, {
        ready(caller, streams, window) {
          id = idOf(caller);
          void begin(deputy, id, streams, window).catch((error: unknown) => {
            if (isClosed) return; // the job may have begun all the same: the next agent waits for it
            const known = error instanceof FarmError ? error : new FarmError('job.fault', sentence(error));
            log('warn', 'job.failed', { job: id, code: known.code, reason: known.message });
            deputy.end(unable, known);
            if (id !== undefined) awaited.drop(id, { status: unable, why: known.message });
          });
        },
        stopped(isStopped) {
          if (id !== undefined && table.jobs.has(id)) table.change(id, { state: isStopped ? 'stopped' : 'running' });
        },
        ended({ status, cpuTime }) {
          log('info', 'job.ended', { job: id, status, cpuTime });
          if (id !== undefined) awaited.finish(id, status);
        },
        gone() {
          deputies.delete(name);
          void forsakeAll(name);
        },
        fault: (reason) => log('warn', 'job.streams', { job: id, reason }),
      });
      deputies.set(name, deputy);
      unreadable.delete(name);
      if (deputies.size > deputiesMax) deputy.end(unable, new FarmError('job.many', `this node has ${deputiesMax} jobs already`));
    } catch (error) {
      deputies.delete(name);
      await refuse(name, path, error);
    }
  }

  /** Removes a directory without a deputy: it was left over, or is not what it should be. After a shortage the next look, in a second, tries again. */
  async function refuse(name: string, path: string, error: unknown): Promise<void> {
    if (isShortage(error)) {
      if (!unreadable.has(name)) log('warn', 'deputy.unreadable', { file: path, reason: sentence(error) });
      unreadable.add(name);
      return;
    }
    log('warn', 'deputy.refused', { file: path, reason: sentence(error) });
    const isOwn = pathOf(name) === path;
    removeEntry(path);
    if (isOwn) await forsakeAll(name);
  }

  async function forsake(id: JobId): Promise<void> {
    if (table.jobs.has(id)) await inherited.forsake(id);
    else table.remove(id);
  }

  /** Forgets the jobs of a deputy that has ended. A connected job stays known until it has ended, too: the order to end may have a long way. */
  async function forsakeAll(deputy: string): Promise<void> {
    for (const id of table.known()) if (deputyOf(id) === deputy && !awaited.isAwaited(id)) await forsake(id);
  }

  /** Returns true if the process that waits for the job is still there. */
  function isAwaited(id: JobId, pid: number): boolean {
    const stat = existsSync(pathOf(String(pid))) ? statOf(pid) : undefined;
    return stat !== undefined && isOfSameProcess(id, idOf(stat));
  }

  async function begin(deputy: Deputy, id: JobId, streams: JobSpec['streams'], window: JobSpec['window']): Promise<void> {
    const last = table.last(id);
    if (last !== undefined) return deputy.end(last.status, last.why === undefined ? undefined : new FarmError('job.lost', last.why));
    awaited.wait(id, deputy);
    if (table.jobs.has(id)) {
      await inherited.resume(deputy, id, window);
      awaited.tellMissing(id);
      return;
    }
    const former = [...table.jobs.keys()].find((old) => isOfSameProcess(old, id));
    if (former !== undefined) {
      table.remove(former); // the job's program has run already
      await inherited.endHere(former);
      return awaited.home.giveUp(id, `this node is number ${self} now, and was another when it began`);
    }
    const left = table.left(id); // set if the previous agent ended before it began the job
    if (left !== undefined) deputy.streams?.goOn(left);
    const { caller } = deputy;
    if (caller.fault !== undefined) throw caller.fault;
    const run = parseMosrun(caller.name, caller.args, options.nodes ?? (() => []));
    if (run.restore !== undefined) return await restore(run.restore, { id, caller, window });
    const spec = specOf(caller, run, await homeOf(caller), { streams, window });
    const began = Date.now();
    await beginSomewhere(spec, run, {
      ...{ self, link, ...(options.place === undefined ? {} : { place: options.place }) },
      startHere: guests.start,
      tried(node) {
        if (isClosed) throw new FarmError('job.fault', 'this agent ends, and the next one begins it');
        table.put({ spec, options: run.options, node, moves: 0, state: 'starting', began, since: began });
      },
    });
  }

  async function homeOf(caller: Caller): Promise<HomeOfJob> {
    return { id: idOf(caller), home: self, hostname, mounts: await options.mounts(), image: options.image ?? '' };
  }

  async function restore(old: JobId, fresh: { readonly id: JobId; readonly caller: Caller; readonly window: JobSpec['window'] }): Promise<void> {
    if (options.restore === undefined) throw new FarmError('migration.absent', 'this node keeps no checkpoints');
    const { spec, options: wishes, run } = await options.restore(old, fresh);
    const now = Date.now();
    table.put({ spec, options: wishes, node: self, moves: 0, state: 'starting', began: now, since: now, checkpoint: 'kept' });
    await run();
  }

  for (const id of table.known()) {
    if (isAwaited(id, Number(deputyOf(id)))) continue;
    removeEntry(pathOf(deputyOf(id)));
    await forsake(id);
  }
  const unwatch = watchDeputies(directory, {
    found: (name) => void take(name),
    look() {
      for (const deputy of deputies.values()) if (deputy !== 'opening') deputy.look();
    },
    log,
  });
  const unwatchAdopted = watchDeputies(adopted, { found: (name) => void take(name), look() {}, log });

  return {
    ...awaited.home,
    expect: adoptees.expect,
    attach: guests.attach,
    discard: guests.discard,
    homeGone: guests.homeGone,
    async close() {
      isClosed = true;
      unwatch();
      unwatchAdopted();
      await guests.leave(); // first, so that the jobs of this home that run here say no more
      await awaited.leave();
      for (const deputy of deputies.values()) if (deputy !== 'opening') await deputy.leave();
    },
  };
}
