// RPCs about a job between its home node, its current node and nodes that may have a copy.

import * as z from 'zod/mini';
import { isObject } from '../../base/json/read.ts';
import {
  flag,
  integer,
  integerIn,
  listOf,
  nonNegative,
  object,
  objectParser,
  optional,
  text,
} from '../../base/json/schemas.ts';
import { jobIdSchema } from '../../cluster/job-id.ts';
import { defineCall, readNothing } from '../../cluster/messages/envelope.ts';
import type { StreamPositions } from '../../cluster/messages/job-metadata.ts';
import { readJobOptions, readPositions } from '../../cluster/messages/job-metadata.ts';
import { readSpec } from '../../cluster/messages/job-spec.ts';
import { readCheckpointSummary } from '../../cluster/messages/server/jobs.ts';

const readJobRef = objectParser(() => ({ job: jobIdSchema }));

/**
 * Queries a node's copy of a job. `runs`: running. `stands`: may run soon. `given`: frozen and handed over; resumes
 * only if the target has no copy. After `none`, the caller may run its own copy.
 */
export const holdsCall = defineCall(
  'job.holds',
  readJobRef,
  objectParser(() => ({ holds: z.enum(['runs', 'stands', 'given', 'none']) })),
);
export type JobPresence = ReturnType<typeof holdsCall.readReply>['holds'];

/** Asks the home node whether a deputy awaits the job, and for its last known node. */
export const homeCall = defineCall(
  'job.home',
  readJobRef,
  objectParser(() => ({ known: flag, where: optional(integer) })),
);

/** Empty if the job has not connected yet; the home node then adopts the job node's offsets. */
export type HomePositions = StreamPositions | { readonly input?: never };

/** Asks the home node for the job's stream offsets. */
export const positionsCall = defineCall(
  'job.positions',
  readJobRef,
  (value): HomePositions => (isObject(value) && Object.keys(value).length === 0 ? {} : readPositions(value)),
);

/** Parses a migration blocker with its hint (`remedy`). `code`: socket, device, mlock, realtime... */
const readBlocker = objectParser(() => ({ code: text, message: text, remedy: text }));
export type MigrationBlocker = ReturnType<typeof readBlocker>;

/** The only blocker that still allows checkpoints. */
export const lockBlockerCode = 'lock';
/** The most jobs in a report, which keeps it within a frame of 1 MiB. */
export const maxJobsPerReport = 200;
/** Per job; also limits `holds`. */
export const maxBlockers = 20;

const readJobStatus = objectParser(() => ({
  id: jobIdSchema,
  moves: integer,
  /** Target of the migration in progress. */
  goingTo: optional(integer),
  /** Demand in CPUs. */
  cpu: nonNegative,
  /** In bytes. */
  memory: nonNegative,
  /** CPU time on all nodes, in milliseconds. */
  used: nonNegative,
  wishes: readJobOptions.schema,
  obstacles: listOf(maxBlockers, readBlocker.schema),
  /** Reasons other than migration blockers why the balancer is not migrating the job. */
  holds: listOf(maxBlockers, text),
  /** Failed migrations from this node, and the last reason. */
  attempts: integer,
  failure: optional(text),
  /** The balancer's last decision on that node. */
  thinks: text,
  /** Why the last checkpoint failed. */
  unsaved: optional(text),
  /** This copy's generation, as in JobSpec. */
  life: integer,
}));

/** Sent to the home node for `where`, `cantmove`, `why` and the like. */
export type JobStatusReport = ReturnType<typeof readJobStatus>;

/** Reports job status to a home node. The reply lists the jobs it does not know. */
export const jobStatusCall = defineCall(
  'job.news',
  objectParser(() => ({ jobs: listOf(maxJobsPerReport, readJobStatus.schema) })),
  objectParser(() => ({ unknown: listOf(maxJobsPerReport, text) })),
);

const target = z.union([z.enum(['balance']), integerIn(1)], 'neither a node nor balance');

/** Requests migration to a node or the balancer's choice. `settled`: why none was needed. */
export const migrateCall = defineCall(
  'job.go',
  objectParser(() => ({ job: jobIdSchema, to: target })),
  objectParser(() => ({ settled: optional(text) })),
);

/** Recalls a job to its home node. */
export const recallCall = defineCall('job.recall', readJobRef, readNothing);

/** Enables or disables automatic migration of a job, at its user's request. */
export const lockCall = defineCall(
  'job.lock',
  objectParser(() => ({ job: jobIdSchema, locked: flag })),
  readNothing,
);

/** The home asks a node to start a new job. */
export const startCall = defineCall(
  'job.start',
  objectParser(() => ({ spec: readSpec.schema, options: readJobOptions.schema })),
  readNothing,
);

/** The home asks a node to restore a job from its last checkpoint. */
export const restoreCall = defineCall(
  'job.restore',
  objectParser(() => ({ spec: readSpec.schema })),
  readNothing,
);

/** Checks that a node could restore a job, before the running copy is killed. Throws if not. */
export const restorableCall = defineCall('job.restorable', restoreCall.readRequest, readNothing);

/** Kills a node's copy of a job without reporting an exit. */
export const discardCall = defineCall(
  'job.discard',
  objectParser(() => ({ job: jobIdSchema, home: integer })),
  readNothing,
);

/** Requests an immediate checkpoint. */
export const checkpointCall = defineCall('job.checkpoint', readJobRef, readCheckpointSummary);

const readRetainInput = objectParser(() => ({
  job: jobIdSchema,
  life: integer,
  /** Offsets from which to retain input and control messages for replay. Default: the current ones. */
  from: optional(object({ input: integer, control: integer })),
  /** The caller's checkpoint, once complete. */
  made: optional(object({ number: integerIn(1), at: integer, bytes: integer })),
}));

/** Sent to the home node before and after a checkpoint. */
export const retainInputCall = defineCall('job.keep', readRetainInput, readNothing);
