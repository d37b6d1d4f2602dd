// Messages of `farm job` between the server and the agent of a job's home: questions, and a job as its home lists it.
import { FarmError } from '../../../base/errors.ts';
import { amount, type Fields, fields, flag, list, oneOf, perhaps, present, text, texts, whole } from '../../../base/fields.ts';
import { type JobId, readJobId } from '../../job-id.ts';
import { nodeIdMax } from '../../map/map.ts';

/** Path under which agents keep checkpoints: every node of a farm may mount it from the server, without being told to. */
export const checkpointsPath = '/var/lib/farm/checkpoints';

/** Purpose of the stream on an agent's link that brings one question. */
export const jobPurpose = 'farm.job';

export type JobQuestion =
  /** The jobs of this home, from the `from`th on. */
  | { readonly ask: 'list'; readonly from: number }
  /** Makes a checkpoint of the job now. */
  | { readonly ask: 'checkpoint'; readonly job: JobId }
  /** Takes a job back to its last checkpoint, on `node` or where it does best. */
  | { readonly ask: 'restart'; readonly job: JobId; readonly node?: number | undefined }
  /** Restores a job whose home is lost; the node that is asked becomes its home. */
  | { readonly ask: 'restore'; readonly job: JobId }
  /** Moves a job to a node; the answer comes when it is there. */
  | { readonly ask: 'move'; readonly job: JobId; readonly node: number }
  /** Asks what keeps a job where it is. */
  | { readonly ask: 'why'; readonly job: JobId }
  | { readonly ask: 'kill'; readonly job: JobId; readonly signal: string };

/** Throws `WireError` `shape`, and `FarmError` `link.refused` for a question of another version. */
export function readJobQuestion(value: unknown): JobQuestion {
  const from = fields(value, 'a question');
  const ask = text(from, 'ask', 20);
  switch (ask) {
    case 'list':
      return { ask, from: whole(from, 'from') };
    case 'checkpoint':
    case 'restore':
    case 'why':
      return { ask, job: readJobId(from) };
    case 'move':
      return { ask, job: readJobId(from), node: readNodeId(from, 'node') };
    case 'restart':
      return { ask, job: readJobId(from), node: perhaps(from, 'node', readNodeId) };
    case 'kill':
      return { ask, job: readJobId(from), signal: text(from, 'signal', 12) };
    default:
      throw new FarmError('link.refused', `this agent does not know "${ask.replace(/[^\x20-\x7e]/g, '?')}"`, 'do server and node have the same version?');
  }
}

function readNodeId(from: Fields, name: string): number {
  return whole(from, name, 1, nodeIdMax);
}

/** A whole checkpoint, and the node that made it. */
export interface Made {
  readonly number: number;
  /** Time at which the checkpoint was made, in milliseconds since the epoch. */
  readonly at: number;
  readonly bytes: number;
  readonly node: number;
}

/** Reads the answer to `checkpoint`. */
export function readMade(value: unknown): Made {
  const from = fields(value, 'a checkpoint');
  return { number: whole(from, 'number', 1), at: whole(from, 'at'), bytes: whole(from, 'bytes'), node: readNodeId(from, 'node') };
}

/** Reads the answer to `restart` and `move`: the node on which the job runs now. */
export function readWhere(value: unknown): number {
  return readNodeId(fields(value, 'an answer'), 'node');
}

/** Reads the answer to `why`: the lines that why(1) prints. */
export function readWhy(value: unknown): readonly string[] {
  return texts(fields(value, 'an answer'), 'lines', 3 * reasonsMax);
}

const states = ['starting', 'running', 'stopped'] as const;
/** `starting`: no node has the job yet. `stopped`: its user has typed Ctrl-Z. */
export type JobState = (typeof states)[number];

export function readJobState(from: Fields, name: string): JobState {
  return oneOf(from, name, states);
}

export interface JobListed {
  readonly id: JobId;
  /** The job's first id, if it was restored for another home; the program still finds this one in FARM_JOB. */
  readonly origin?: JobId | undefined;
  /** The ids of the job's home and of the node where it runs. */
  readonly home: number;
  readonly node: number;
  /** Process id of mosrun on the home. */
  readonly pid: number;
  readonly uid: number;
  readonly command: string;
  /** The beginning of the command line. */
  readonly args: readonly string[];
  readonly directory: string;
  readonly state: JobState;
  /** Processors that the job wants. */
  readonly cpu: number;
  /** Memory of the job, in bytes. */
  readonly memory: number;
  /** Processor time that the job has used, in milliseconds. */
  readonly used: number;
  readonly moves: number;
  readonly goingTo?: number | undefined;
  readonly locked: boolean;
  /** Times at which the job began and came to its node, in milliseconds since the epoch. */
  readonly began: number;
  readonly since: number;
  /** Minutes between two checkpoints (mosrun -A). */
  readonly every?: number | undefined;
  /** The last checkpoint that the home knows of. */
  readonly checkpoint?: Made;
  /** Reason why the last attempt at a checkpoint failed. */
  readonly unsaved?: string | undefined;
  readonly cannotMove: readonly string[];
}

/** Number of words that are told of a long command line. `argTold`: number of characters of each. */
export const argsTold = 20;
export const argTold = 60;

/** Most jobs in one answer: 1 MiB divided by what one takes. */
export const listedMax = 500;

/** The answer to `list`. `more`: there are jobs after these. */
export interface JobList {
  readonly jobs: readonly JobListed[];
  readonly more: boolean;
}

export function readJobList(value: unknown): JobList {
  const from = fields(value, 'a list of jobs');
  return { jobs: list(from, 'jobs', listedMax, readListed), more: flag(from, 'more') };
}

const reasonsMax = 100;

export function readListed(value: unknown): JobListed {
  const from = fields(value, 'a job');
  const optional = {
    origin: perhaps(from, 'origin', readJobId),
    goingTo: perhaps(from, 'goingTo', readNodeId),
    every: perhaps(from, 'every', whole),
    checkpoint: perhaps(from, 'checkpoint', (all, name) => readMade(all.get(name))),
    unsaved: perhaps(from, 'unsaved', text),
  };
  return {
    id: readJobId(from, 'id'),
    home: readNodeId(from, 'home'),
    node: readNodeId(from, 'node'),
    pid: whole(from, 'pid'),
    uid: whole(from, 'uid'),
    command: text(from, 'command'),
    args: texts(from, 'args', argsTold, argTold),
    directory: text(from, 'directory'),
    state: readJobState(from, 'state'),
    cpu: amount(from, 'cpu'),
    memory: amount(from, 'memory'),
    used: amount(from, 'used'),
    moves: whole(from, 'moves'),
    locked: flag(from, 'locked'),
    began: whole(from, 'began'),
    since: whole(from, 'since'),
    cannotMove: texts(from, 'cannotMove', reasonsMax),
    ...present(optional),
  };
}

/** The part of a job that its home tells in every report. */
export type JobReported = Pick<JobListed, 'id' | 'node' | 'uid' | 'command' | 'state' | 'cpu' | 'memory' | 'used' | 'moves' | 'goingTo'>;

export function readReported(value: unknown): JobReported {
  const from = fields(value, 'a job');
  return {
    id: readJobId(from, 'id'),
    node: readNodeId(from, 'node'),
    uid: whole(from, 'uid'),
    command: text(from, 'command', 64),
    state: readJobState(from, 'state'),
    cpu: amount(from, 'cpu'),
    memory: amount(from, 'memory'),
    used: amount(from, 'used'),
    moves: whole(from, 'moves'),
    ...present({ goingTo: perhaps(from, 'goingTo', readNodeId) }),
  };
}
