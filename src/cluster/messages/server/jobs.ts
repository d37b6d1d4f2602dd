// `farm job` requests and replies between the server and a job's home node.

import * as z from 'zod/mini';
import { FarmError } from '../../../base/errors.ts';
import {
  flag,
  integer,
  integerIn,
  listOf,
  mapped,
  nonNegative,
  object,
  objectParser,
  optional,
  parser,
  text,
  textUpTo,
} from '../../../base/json/schemas.ts';
import { jobIdSchema } from '../../job-id.ts';
import { nodeId } from '../job-spec.ts';

/** Where agents store checkpoints. Exported to every node without configuration. */
export const checkpointsPath = '/var/lib/farm/checkpoints';

/** Link stream type that carries one request. */
export const jobPurpose = 'farm.job';

const job = jobIdSchema;

const requests = {
  /** Lists this home node's jobs, starting at index `from`. */
  list: objectParser(() => ({ ask: z.enum(['list']), from: integer })),
  checkpoint: objectParser(() => ({ ask: z.enum(['checkpoint']), job })),
  /** Rolls a job back to its last checkpoint, on `node` or the best available. */
  restart: objectParser(() => ({ ask: z.enum(['restart']), job, node: optional(nodeId) })),
  /** Restores a job whose home node is lost; the recipient becomes its home. */
  restore: objectParser(() => ({ ask: z.enum(['restore']), job })),
  /** Migrates a job; replies on completion. */
  move: objectParser(() => ({ ask: z.enum(['move']), job, node: nodeId })),
  /** Lists a job's migration blockers. */
  why: objectParser(() => ({ ask: z.enum(['why']), job })),
  kill: objectParser(() => ({ ask: z.enum(['kill']), job, signal: textUpTo(12) })),
};
export type JobRequest = ReturnType<(typeof requests)[keyof typeof requests]>;

const readAsk = objectParser(() => ({ ask: textUpTo(20) }), 'a request');

/** Throws `WireError` `shape`, or `FarmError` `link.refused` for an unknown request type. */
export function readJobRequest(value: unknown): JobRequest {
  const { ask } = readAsk(value);
  const read = new Map(Object.entries(requests)).get(ask);
  if (read !== undefined) return read(value);
  throw new FarmError(
    'link.refused',
    `this agent does not know "${ask.replace(/[^\x20-\x7e]/g, '?')}"`,
    'the node may run an older version of farm: reboot it to upgrade it',
  );
}

/** Reads the reply to `checkpoint`. `at` is in milliseconds since the epoch. */
export const readCheckpointSummary = objectParser(() => ({
  number: integerIn(1),
  at: integer,
  bytes: integer,
  node: nodeId,
}));
/** A completed checkpoint and the node that wrote it. */
export type CheckpointSummary = ReturnType<typeof readCheckpointSummary>;

/** Reads the reply to `restart` and `move`: the job's new node. */
export const readNodeReply = parser(() => mapped(object({ node: nodeId }), ({ node }) => node), 'a reply');

const maxReasons = 100;

/** Returns the lines that why(1) prints. */
export const readWhyReply = parser(
  () => mapped(object({ lines: listOf(3 * maxReasons, text) }), ({ lines }) => lines),
  'a reply',
);

/** `starting`: no node has the job yet. `stopped`: its user has typed Ctrl-Z. */
export const jobStateSchema = z.enum(['starting', 'running', 'stopped']);

/** Limits for truncating long command lines. */
export const maxListedArgs = 20;
export const maxListedArgLength = 60;

/** The most jobs in a reply, which keeps it within 1 MiB. */
export const maxListedJobs = 500;

const usage = {
  state: jobStateSchema,
  /** CPU demand. */
  cpu: nonNegative,
  /** Memory of the job, in bytes. */
  memory: nonNegative,
  /** CPU time in milliseconds. */
  used: nonNegative,
  moves: integer,
};

export const readListedJob = objectParser(() => ({
  id: jobIdSchema,
  /** The ids of the job's home and of the node where it runs. */
  home: nodeId,
  node: nodeId,
  /** PID of mosrun on the home node. */
  pid: integer,
  uid: integer,
  command: text,
  /** The beginning of the command line. */
  args: listOf(maxListedArgs, textUpTo(maxListedArgLength)),
  directory: text,
  ...usage,
  locked: flag,
  /** When the job started and arrived on its node, in epoch milliseconds. */
  began: integer,
  since: integer,
  cannotMove: listOf(maxReasons, text),
  /** The original id, if the job was restored on another home node. FARM_JOB still holds it. */
  origin: optional(jobIdSchema),
  goingTo: optional(nodeId),
  /** Minutes between two checkpoints (mosrun -A). */
  every: optional(integer),
  /** The last checkpoint that the home knows of. */
  checkpoint: optional(readCheckpointSummary.schema),
  /** Why the last checkpoint failed. */
  unsaved: optional(text),
}));
export type JobListed = ReturnType<typeof readListedJob>;

/** Reads one page of the reply to `list`. */
export const readJobList = objectParser(() => ({ jobs: listOf(maxListedJobs, readListedJob.schema), more: flag }));
export type JobList = ReturnType<typeof readJobList>;

/** Reads the fields of a job that every report includes. */
export const readReportedJob = objectParser(() => ({
  id: jobIdSchema,
  node: nodeId,
  uid: integer,
  command: textUpTo(64),
  ...usage,
  goingTo: optional(nodeId),
}));
export type JobReported = ReturnType<typeof readReportedJob>;
