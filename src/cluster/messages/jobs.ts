// The questions about one job between its home, the node where it runs, and nodes that may have a copy.

import { amount, fields, flag, text, whole } from '../../base/fields.ts';
import { readJobId } from '../job-id.ts';
import { callOf, readNothing } from './envelope.ts';
import { readSpec } from './job-spec.ts';
import type { StreamPositions } from './luggage.ts';
import { readPositions, readWishes } from './luggage.ts';
import { readMade } from './server/jobs.ts';
import type { FieldReader } from './shapes.ts';
import { inner, listOf, optional, shape, wholeIn, wordOf } from './shapes.ts';

const ofJob = shape({ job: readJobId });

/**
 * Asks a node for its part in a job. `runs`: the job runs there. `stands`: a copy is there that may run soon. `given`: a frozen copy is there that was given to
 * another node, and that runs on only if the other node has nothing of the job. An agent that gets the answer `none` may run its own copy.
 */
export const holdsCall = callOf('job.holds', ofJob, shape({ holds: wordOf(['runs', 'stands', 'given', 'none']) }));
export type Holds = ReturnType<typeof holdsCall.answer>['holds'];

/** Asks a job's home whether a deputy waits there for the job, and if so, on which node the home believes the job to be. */
export const homeCall = callOf('job.home', ofJob, shape({ known: flag, where: optional(whole) }));

/** The positions of a job's streams. They are absent if the job has not connected with its home yet, which then takes the positions of the job's node. */
export type HomePositions = StreamPositions | { readonly input?: never };

/** Asks a job's home how far the job's streams are. */
export const positionsCall = callOf('job.positions', ofJob, (value): HomePositions => (fields(value, 'an answer').size === 0 ? {} : readPositions(value)));

/** Reads a reason for which a job cannot move, and the remedy for its user. `code`, as `cantmove` shows it: socket, device, mlock, realtime... */
const readObstacle = shape({ code: text, message: text, remedy: text });
export type Obstacle = ReturnType<typeof readObstacle>;

/** Code of the one obstacle that keeps a job from moving, and not from a checkpoint. */
export const lockObstacle = 'lock';
/** Most jobs in one message, so that it fits into the 1 MiB of a frame. */
export const newsMax = 200;
/** Most obstacles, and most holds, of one job. */
export const obstaclesMax = 20;

const readNews = shape({
  id: readJobId,
  moves: whole,
  /** Node to which the job is going now. */
  goingTo: optional(whole),
  /** Processors that the job wants. */
  cpu: amount,
  /** Memory of the job, in bytes. */
  memory: amount,
  /** Processor time that the job has used on all nodes, in milliseconds. */
  used: amount,
  wishes: inner(readWishes),
  obstacles: listOf(obstaclesMax, inner(readObstacle)),
  /** Other reasons for which the balancer does not move the job now. */
  holds: listOf(obstaclesMax, text),
  /** Number of moves from this node that failed, and the reason of the last failure. */
  attempts: whole,
  failure: optional(text),
  /** The last decision of that node's balancer about its jobs. */
  thinks: text,
  /** Reason for which the last attempt at a checkpoint failed. */
  unsaved: optional(text),
  /** Number of the job's life that this copy belongs to, as in JobSpec. */
  life: whole,
});

/** The state of a job, as the node where the job runs tells the home: for `where`, `cantmove`, `why` and the like. */
export type JobNews = ReturnType<typeof readNews>;

/** Tells a home the state of its jobs. The answer names the jobs that the home does not know. */
export const newsCall = callOf('job.news', shape({ jobs: listOf(newsMax, inner(readNews)) }), shape({ unknown: listOf(newsMax, text) }));

const target: FieldReader<number | 'balance'> = (from, name) => (from.get(name) === 'balance' ? 'balance' : whole(from, name, 1));

/** The home sends a job to a node, or to the node that the balancer prefers. `settled`: the reason for which there was nothing to do. */
export const goCall = callOf('job.go', shape({ job: readJobId, to: target }), shape({ settled: optional(text) }));

/** The home of a job calls it back. */
export const recallCall = callOf('job.recall', ofJob, readNothing);

/** The user of a job allows or forbids the balancer to move it. */
export const lockCall = callOf('job.lock', shape({ job: readJobId, locked: flag }), readNothing);

/** The home asks a node to start a new job. */
export const startCall = callOf('job.start', shape({ spec: inner(readSpec), options: inner(readWishes) }), readNothing);

/** The home asks a node to restore a job from its last checkpoint. */
export const restoreCall = callOf('job.restore', shape({ spec: inner(readSpec) }), readNothing);

/** Asks a node whether it could restore a job, before the copy that runs is ended. Throws the reason if it could not. */
export const restorableCall = callOf('job.restorable', restoreCall.question, readNothing);

/** The home asks a node to end its copy of a job, without a word to the user. */
export const discardCall = callOf('job.discard', shape({ job: readJobId, home: whole }), readNothing);

/** The home asks a node to make a checkpoint of a job now. */
export const checkpointCall = callOf('job.checkpoint', ofJob, readMade);

const readKeep = shape({
  job: readJobId,
  life: whole,
  /** The offsets from which on the home keeps the job's input and orders, to send them again after a return to a checkpoint. Absent: from now on. */
  from: optional(inner({ input: whole, control: whole })),
  /** The checkpoint, if it has been made; the node that asks has made it. */
  made: optional(inner({ number: wholeIn(1), at: whole, bytes: whole })),
});

/** The node of a job tells the home of a checkpoint that it is about to make, or has made. */
export const keepCall = callOf('job.keep', readKeep, readNothing);
