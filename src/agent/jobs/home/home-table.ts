// The one record that a home keeps of each of its jobs: what the job is, where it runs, what its user wishes for it, and what was last heard of it.
// The lasting part of each record is also kept in a file, for the next agent.

import { mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { FarmError, sentence } from '../../../base/errors.ts';
import { fields, readJson, text, whole } from '../../../base/fields.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import { isJobId } from '../../../cluster/job-id.ts';
import type { JobSpec } from '../../../cluster/messages/job-spec.ts';
import { readSpec } from '../../../cluster/messages/job-spec.ts';
import type { JobNews } from '../../../cluster/messages/jobs.ts';
import type { Wishes } from '../../../cluster/messages/luggage.ts';
import { readWishes } from '../../../cluster/messages/luggage.ts';
import type { Made } from '../../../cluster/messages/server/jobs.ts';
import { readJobState, readMade } from '../../../cluster/messages/server/jobs.ts';
import type { FieldReader } from '../../../cluster/messages/shapes.ts';
import { inner, optional, shape, wholeIn } from '../../../cluster/messages/shapes.ts';
import { keepFor, replaceFile, takeKept } from '../job/kept-file.ts';
import type { HomeStreamsState } from '../job/kept-streams.ts';
import { readHomeStreams } from '../job/kept-streams.ts';
import type { ThisNode } from '../job/this-node.ts';
import type { MoveRequest } from './requests.ts';
import { isOfSameProcess } from './specification.ts';

const checkpoint: FieldReader<Made | 'kept'> = (from, name) => (from.get(name) === 'kept' ? 'kept' : readMade(from.get(name)));

const readLasting = shape({
  spec: inner(readSpec),
  options: inner(readWishes),
  /** Id of the node where the job runs, or is being started. */
  node: wholeIn(1),
  /** Number of times that the job has changed nodes. */
  moves: whole,
  state: readJobState,
  /** Time when the job began, and when it came to its node, in milliseconds since the epoch. */
  began: whole,
  since: whole,
  /** The last checkpoint that was made. `kept`: there are some, or may be. Absent: there is none. */
  checkpoint: optional(checkpoint),
});
type Lasting = ReturnType<typeof readLasting>;

/** The record is changed in place: its lasting part by the table, and the rest by anybody. */
export interface HomeJob extends Lasting {
  /** The last news from the job's node. */
  news?: JobNews;
  /** Time of the last sign that the job is at its node, by `ThisNode.now`. */
  heardAt: number;
  /** Time at which its node was last asked for the silent job, and whether that node had nothing of the job. */
  asked?: { readonly at: number; isMissing?: boolean } | undefined;
  /** The user's last request for a move. */
  request?: MoveRequest;
  /** True while the job is called home: the first call may have been lost, and the job may have moved meanwhile. */
  isRecalled?: boolean;
}

/**
 * Reads the end of a job, with the reason that its user is told. The end stays known until the job's deputy has ended, too: a deputy that had not heard of it
 * when its agent ended asks the next agent, which would otherwise start the program again.
 */
const readLast = shape({ status: wholeIn(0, 255), why: optional(text) });
export type Last = ReturnType<typeof readLast>;

export type HomeTable = ReturnType<typeof openHomeTable>;

/** Opens the table that the previous agent has left, to go on with it. `directory`: on a tmpfs, root's. */
export function openHomeTable({ now, log }: Pick<ThisNode, 'now' | 'log'>, directory: string) {
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const jobs = new Map<JobId, HomeJob>();
  const lasts = new Map<JobId, Last>();
  const streamsOf = (id: JobId): string => join(directory, `${id}.streams`);

  for (const name of readdirSync(directory)) {
    if (isJobId(name)) {
      const record = recordIn(join(directory, name));
      if ('spec' in record) jobs.set(name, { ...record, heardAt: now() });
      else lasts.set(name, record);
    } else if (!isJobId(name.replace(/\.streams$/, ''))) rmSync(join(directory, name), { force: true });
  }

  /** Changes the lasting part of a record. Throws system errors. */
  function change(job: HomeJob, changes: Partial<Lasting>): void {
    const { spec, options, node, moves, state, began, since, checkpoint } = Object.assign(job, changes);
    if (changes.node !== undefined) heard(job);
    if (jobs.get(spec.id) === job) replaceFile(join(directory, spec.id), JSON.stringify({ spec, options, node, moves, state, began, since, checkpoint }));
  }

  function heard(job: HomeJob): void {
    Object.assign(job, { heardAt: now(), asked: undefined });
  }

  return {
    jobs: jobs as ReadonlyMap<JobId, HomeJob>,
    change,
    /** Throws `FarmError` `job.unknown`. */
    get(id: JobId): HomeJob {
      const job = jobs.get(id);
      if (job === undefined) throw new FarmError('job.unknown', `job ${id} has ended, or has its home on another node`, 'mps shows those there are');
      return job;
    },
    /** Enters a job that is about to begin on `node`. */
    enter(spec: JobSpec, options: Wishes, node: number, checkpoint?: 'kept'): void {
      const job: HomeJob = { spec, options, node, moves: 0, state: 'starting', began: Date.now(), since: Date.now(), checkpoint, heardAt: now() };
      jobs.set(spec.id, job);
      change(job, {});
    },
    /** Notes that the job is at `node`, whose streams or news have come. */
    seenAt(job: HomeJob, node: number): void {
      heard(job);
      if (job.node === node) return;
      log('info', 'job.moved', { job: job.spec.id, from: job.node, to: node });
      change(job, { node, moves: job.moves + 1, since: Date.now() });
    },
    /** Removes a job. `last` is its end, for a deputy that is still there. */
    remove(id: JobId, last?: Last): void {
      jobs.delete(id);
      lasts.delete(id);
      rmSync(streamsOf(id), { force: true });
      if (last === undefined) {
        rmSync(join(directory, id), { force: true });
        return;
      }
      lasts.set(id, last);
      try {
        replaceFile(join(directory, id), JSON.stringify(last));
      } catch (error) {
        // The old record stays, so the next agent takes the job for lost, and does not start it again.
        log('warn', 'job.unkept', { job: id, reason: sentence(error) });
      }
    },
    /** Returns the end of the job that this mosrun process started, whatever number its home had then. */
    last: (id: JobId): Last | undefined => [...lasts].find(([old]) => isOfSameProcess(old, id))?.[1],
    /** Returns the ids of all that the table or its files have: jobs, those that have ended, and those that had not begun when the previous agent ended. */
    known: (): ReadonlySet<JobId> => new Set(readdirSync(directory).map((name) => name.replace(/\..*$/, ''))),
    /** Keeps the state of a job's streams for the next agent. Throws system errors. */
    leave: (id: JobId, streams: HomeStreamsState): void => keepFor(streamsOf(id), streams),
    /** Returns the state of the streams that the previous agent has left, once. */
    left: (id: JobId): HomeStreamsState | undefined => takeKept(streamsOf(id), readHomeStreams),
  };
}

/**
 * Reads the record of a job. Throws `FarmError` `job.unreadable`, and then this node takes no jobs until the file can be read or is removed: without the record
 * nobody knows whether the job runs, and its mosrun would start the program once more.
 */
function recordIn(path: string): Lasting | Last {
  try {
    return readJson(readFileSync(path, 'utf8'), (value) => (fields(value, 'a job').has('spec') ? readLasting(value) : readLast(value)));
  } catch (error) {
    const message = `${path}, which says where a job of this node runs, cannot be read: ${sentence(error)}`;
    throw new FarmError('job.unreadable', message, 'end that mosrun and remove the file', error);
  }
}
