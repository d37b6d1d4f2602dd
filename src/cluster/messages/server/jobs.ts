// `farm job` requests and replies between the server and a job's home node.
import { FarmError } from '../../../base/errors.ts';
import {
  type Fields,
  fields,
  flag,
  integer,
  list,
  nonNegative,
  omitUndefined,
  oneOf,
  optionalField,
  text,
  texts,
} from '../../../base/fields.ts';
import { type JobId, readJobId } from '../../job-id.ts';
import { maxNodeId } from '../../map/map.ts';

/** Where agents store checkpoints. Exported to every node without configuration. */
export const checkpointsPath = '/var/lib/farm/checkpoints';

/** Link stream type that carries one request. */
export const jobPurpose = 'farm.job';

export type JobRequest =
  /** Lists this home node's jobs, starting at index `from`. */
  | { readonly ask: 'list'; readonly from: number }
  | { readonly ask: 'checkpoint'; readonly job: JobId }
  /** Rolls a job back to its last checkpoint, on `node` or the best available. */
  | { readonly ask: 'restart'; readonly job: JobId; readonly node?: number | undefined }
  /** Restores a job whose home node is lost; the recipient becomes its home. */
  | { readonly ask: 'restore'; readonly job: JobId }
  /** Migrates a job; replies on completion. */
  | { readonly ask: 'move'; readonly job: JobId; readonly node: number }
  /** Lists a job's migration blockers. */
  | { readonly ask: 'why'; readonly job: JobId }
  | { readonly ask: 'kill'; readonly job: JobId; readonly signal: string };

/** Throws `WireError` `shape`, or `FarmError` `link.refused` for an unknown request type. */
export function readJobRequest(value: unknown): JobRequest {
  const from = fields(value, 'a request');
  const ask = text(from, 'ask', 20);
  switch (ask) {
    case 'list':
      return { ask, from: integer(from, 'from') };
    case 'checkpoint':
    case 'restore':
    case 'why':
      return { ask, job: readJobId(from) };
    case 'move':
      return { ask, job: readJobId(from), node: readNodeId(from, 'node') };
    case 'restart':
      return { ask, job: readJobId(from), node: optionalField(from, 'node', readNodeId) };
    case 'kill':
      return { ask, job: readJobId(from), signal: text(from, 'signal', 12) };
    default:
      throw new FarmError(
        'link.refused',
        `this agent does not know "${ask.replace(/[^\x20-\x7e]/g, '?')}"`,
        'do server and node have the same version?',
      );
  }
}

function readNodeId(from: Fields, name: string): number {
  return integer(from, name, 1, maxNodeId);
}

/** A completed checkpoint and the node that wrote it. */
export interface CheckpointSummary {
  readonly number: number;
  /** In milliseconds since the epoch. */
  readonly at: number;
  readonly bytes: number;
  readonly node: number;
}

/** Reads the reply to `checkpoint`. */
export function readCheckpointSummary(value: unknown): CheckpointSummary {
  const from = fields(value, 'a checkpoint');
  return {
    number: integer(from, 'number', 1),
    at: integer(from, 'at'),
    bytes: integer(from, 'bytes'),
    node: readNodeId(from, 'node'),
  };
}

/** Reads the reply to `restart` and `move`: the job's new node. */
export function readNodeReply(value: unknown): number {
  return readNodeId(fields(value, 'a reply'), 'node');
}

/** Returns the lines that why(1) prints. */
export function readWhyReply(value: unknown): readonly string[] {
  return texts(fields(value, 'a reply'), 'lines', 3 * maxReasons);
}

const states = ['starting', 'running', 'stopped'] as const;
/** `starting`: no node has the job yet. `stopped`: its user has typed Ctrl-Z. */
export type JobState = (typeof states)[number];

export function readJobState(from: Fields, name: string): JobState {
  return oneOf(from, name, states);
}

export interface JobListed {
  readonly id: JobId;
  /** The original id, if the job was restored on another home node. FARM_JOB still holds it. */
  readonly origin?: JobId | undefined;
  /** The ids of the job's home and of the node where it runs. */
  readonly home: number;
  readonly node: number;
  /** PID of mosrun on the home node. */
  readonly pid: number;
  readonly uid: number;
  readonly command: string;
  /** The beginning of the command line. */
  readonly args: readonly string[];
  readonly directory: string;
  readonly state: JobState;
  /** CPU demand. */
  readonly cpu: number;
  /** Memory of the job, in bytes. */
  readonly memory: number;
  /** CPU time in milliseconds. */
  readonly used: number;
  readonly moves: number;
  readonly goingTo?: number | undefined;
  readonly locked: boolean;
  /** When the job started and arrived on its node, in epoch milliseconds. */
  readonly began: number;
  readonly since: number;
  /** Minutes between two checkpoints (mosrun -A). */
  readonly every?: number | undefined;
  /** The last checkpoint that the home knows of. */
  readonly checkpoint?: CheckpointSummary;
  /** Why the last checkpoint failed. */
  readonly unsaved?: string | undefined;
  readonly cannotMove: readonly string[];
}

/** Limits for truncating long command lines. */
export const maxListedArgs = 20;
export const maxListedArgLength = 60;

/** Keeps a reply within 1 MiB. */
export const maxListedJobs = 500;

/** One page of the reply to `list`. */
export interface JobList {
  readonly jobs: readonly JobListed[];
  readonly more: boolean;
}

export function readJobList(value: unknown): JobList {
  const from = fields(value, 'a list of jobs');
  return { jobs: list(from, 'jobs', maxListedJobs, readListedJob), more: flag(from, 'more') };
}

const maxReasons = 100;

export function readListedJob(value: unknown): JobListed {
  const from = fields(value, 'a job');
  const optional = {
    origin: optionalField(from, 'origin', readJobId),
    goingTo: optionalField(from, 'goingTo', readNodeId),
    every: optionalField(from, 'every', integer),
    checkpoint: optionalField(from, 'checkpoint', (all, name) => readCheckpointSummary(all.get(name))),
    unsaved: optionalField(from, 'unsaved', text),
  };
  return {
    id: readJobId(from, 'id'),
    home: readNodeId(from, 'home'),
    node: readNodeId(from, 'node'),
    pid: integer(from, 'pid'),
    uid: integer(from, 'uid'),
    command: text(from, 'command'),
    args: texts(from, 'args', maxListedArgs, maxListedArgLength),
    directory: text(from, 'directory'),
    state: readJobState(from, 'state'),
    cpu: nonNegative(from, 'cpu'),
    memory: nonNegative(from, 'memory'),
    used: nonNegative(from, 'used'),
    moves: integer(from, 'moves'),
    locked: flag(from, 'locked'),
    began: integer(from, 'began'),
    since: integer(from, 'since'),
    cannotMove: texts(from, 'cannotMove', maxReasons),
    ...omitUndefined(optional),
  };
}

/** Job fields included in every report. */
export type JobReported = Pick<
  JobListed,
  'id' | 'node' | 'uid' | 'command' | 'state' | 'cpu' | 'memory' | 'used' | 'moves' | 'goingTo'
>;

export function readReportedJob(value: unknown): JobReported {
  const from = fields(value, 'a job');
  return {
    id: readJobId(from, 'id'),
    node: readNodeId(from, 'node'),
    uid: integer(from, 'uid'),
    command: text(from, 'command', 64),
    state: readJobState(from, 'state'),
    cpu: nonNegative(from, 'cpu'),
    memory: nonNegative(from, 'memory'),
    used: nonNegative(from, 'used'),
    moves: integer(from, 'moves'),
    ...omitUndefined({ goingTo: optionalField(from, 'goingTo', readNodeId) }),
  };
}
