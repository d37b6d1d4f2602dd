// The questions about one job between its home, the node where it runs, and nodes that may have a copy.
import { amount, fields, flag, list, oneOf, perhaps, text, texts, whole } from '../../base/fields.ts';
import { type JobId, readJobId } from '../../cluster/job-id.ts';
import { type Made, readMade } from '../../cluster/server-messages/jobs.ts';
import { type Call, readNothing } from './envelope.ts';
import { type JobSpec, readSpec } from './job-spec.ts';
import { readPositions, readWishes, type StreamPositions, type Wishes } from './luggage.ts';

export interface OfJob {
  readonly job: JobId;
}

function readOfJob(value: unknown): OfJob {
  return { job: readJobId(fields(value, 'a question')) };
}

const holdings = ['runs', 'stands', 'given', 'none'] as const;
/**
 * The part that a node has in a job. `runs`: the job runs there. `stands`: a frozen copy is there during a move. `given`: a frozen copy is there that was given
 * to another node, and that runs on only if the other node has nothing of the job. `none`: nothing is there.
 */
export type Holds = (typeof holdings)[number];

/** Asks a node for its part in a job. An agent that gets the answer `none` may run its own copy. */
export const holdsCall: Call<OfJob, { readonly holds: Holds }> = {
  name: 'job.holds',
  question: readOfJob,
  answer: (value) => ({ holds: oneOf(fields(value, 'an answer'), 'holds', holdings) }),
};

export type AtHome = { readonly known: false } | { readonly known: true; readonly where: number };

/** Asks a job's home whether a deputy waits there for the job, and on which node the home believes the job to be. */
export const homeCall: Call<OfJob, AtHome> = {
  name: 'job.home',
  question: readOfJob,
  answer(value) {
    const from = fields(value, 'an answer');
    return flag(from, 'known') ? { known: true, where: whole(from, 'where') } : { known: false };
  },
};

/** The positions of a job's streams. They are absent if the job has not connected with its home yet, which then takes the positions of the job's node. */
export type HomePositions = StreamPositions | { readonly input?: never };

/** Asks a job's home how far the job's streams are. */
export const positionsCall: Call<OfJob, HomePositions> = {
  name: 'job.positions',
  question: readOfJob,
  answer: (value) => (fields(value, 'an answer').size === 0 ? {} : readPositions(value)),
};

/** A reason for which a job cannot move, and the remedy for its user. `code`, as `cantmove` shows it: socket, device, mlock, realtime, local-file... */
export interface Obstacle {
  readonly code: string;
  readonly message: string;
  readonly remedy: string;
}

/** Code of the one obstacle that keeps a job from moving, and not from a checkpoint. */
export const lockObstacle = 'lock';

/** The state of a job, as the node where the job runs tells the home: for `where`, `cantmove`, `why` and the like. */
export interface JobNews {
  readonly id: JobId;
  readonly moves: number;
  /** Node to which the job is going now. */
  readonly goingTo: number | undefined;
  /** Processors that the job wants. */
  readonly cpu: number;
  /** Memory of the job, in bytes. */
  readonly memory: number;
  /** Processor time that the job has used on all nodes, in milliseconds. */
  readonly used: number;
  readonly wishes: Wishes;
  readonly obstacles: readonly Obstacle[];
  /** Other reasons for which the balancer does not move the job now. */
  readonly holds: readonly string[];
  /** Number of moves from this node that failed, and the reason of the last failure. */
  readonly attempts: number;
  readonly failure: string | undefined;
  /** The last decision of that node's balancer about its jobs. */
  readonly thinks: string;
  /** Reason for which the last attempt at a checkpoint failed. */
  readonly unsaved: string | undefined;
  /** Number of the job's life that this copy belongs to, as in JobSpec. */
  readonly life: number;
}

/** Most jobs in one message, so that it fits into the 1 MiB of a frame. */
export const newsMax = 200;
/** Most obstacles, and most holds, of one job. */
export const obstaclesMax = 20;

/** Tells a home the state of its jobs. The answer names the jobs that the home does not know, or expects at another node. */
export const newsCall: Call<{ readonly jobs: readonly JobNews[] }, { readonly unknown: readonly JobId[] }> = {
  name: 'job.news',
  question: (value) => ({ jobs: list(fields(value, 'news'), 'jobs', newsMax, readNews) }),
  answer: (value) => ({ unknown: texts(fields(value, 'an answer'), 'unknown', newsMax) }),
};

function readNews(value: unknown): JobNews {
  const from = fields(value, 'job');
  return {
    id: readJobId(from, 'id'),
    moves: whole(from, 'moves'),
    goingTo: perhaps(from, 'goingTo', whole),
    cpu: amount(from, 'cpu'),
    memory: amount(from, 'memory'),
    used: amount(from, 'used'),
    wishes: readWishes(from.get('wishes')),
    obstacles: list(from, 'obstacles', obstaclesMax, (item) => {
      const obstacle = fields(item, 'obstacle');
      return { code: text(obstacle, 'code'), message: text(obstacle, 'message'), remedy: text(obstacle, 'remedy') };
    }),
    holds: texts(from, 'holds', obstaclesMax),
    attempts: whole(from, 'attempts'),
    failure: perhaps(from, 'failure', text),
    thinks: text(from, 'thinks'),
    unsaved: perhaps(from, 'unsaved', text),
    life: whole(from, 'life'),
  };
}

/** The home sends a job to a node, or to the node that the balancer prefers. `settled`: the reason for which there was nothing to do. */
export const goCall: Call<OfJob & { readonly to: number | 'balance' }, { readonly settled: string | undefined }> = {
  name: 'job.go',
  question(value) {
    const from = fields(value, 'a request');
    return { job: readJobId(from), to: from.get('to') === 'balance' ? 'balance' : whole(from, 'to', 1) };
  },
  answer: (value) => ({ settled: perhaps(fields(value, 'an answer'), 'settled', text) }),
};

/** The home of a job calls it back. */
export const recallCall: Call<OfJob, void> = { name: 'job.recall', question: readOfJob, answer: readNothing };

/** The user of a job allows or forbids the balancer to move it. */
export const lockCall: Call<OfJob & { readonly locked: boolean }, void> = {
  name: 'job.lock',
  question(value) {
    const from = fields(value, 'a request');
    return { job: readJobId(from), locked: flag(from, 'locked') };
  },
  answer: readNothing,
};

interface WithSpec {
  readonly spec: JobSpec;
}

function readWithSpec(value: unknown): WithSpec {
  return { spec: readSpec(fields(value, 'a request').get('spec')) };
}

/** The home asks a node to start a new job. */
export const startCall: Call<WithSpec & { readonly options: Wishes }, void> = {
  name: 'job.start',
  question: (value) => ({ ...readWithSpec(value), options: readWishes(fields(value, 'a request').get('options')) }),
  answer: readNothing,
};

/** The home asks a node to restore a job from its last checkpoint. */
export const restoreCall: Call<WithSpec, void> = { name: 'job.restore', question: readWithSpec, answer: readNothing };

/** Asks a node whether it could restore a job, before the copy that runs is ended. Throws the reason if it could not. */
export const restorableCall: Call<WithSpec, void> = { name: 'job.restorable', question: readWithSpec, answer: readNothing };

/** The home asks a node to end its copy of a job, without a word to the user. */
export const discardCall: Call<OfJob & { readonly home: number }, void> = {
  name: 'job.discard',
  question(value) {
    const from = fields(value, 'a request');
    return { job: readJobId(from), home: whole(from, 'home') };
  },
  answer: readNothing,
};

/** The home asks a node to make a checkpoint of a job now. */
export const checkpointCall: Call<OfJob, Made> = { name: 'job.checkpoint', question: readOfJob, answer: readMade };

/** The offsets from which on a home keeps the input and the orders of a job, to send them again after a return to a checkpoint. */
export interface KeepFrom {
  readonly input: number;
  readonly control: number;
}

export interface Keep extends OfJob {
  readonly life: number;
  /** Undefined: the home keeps everything from now on. */
  readonly from?: KeepFrom | undefined;
  /** The checkpoint, if it has been made; the node that asks has made it. */
  readonly made?: Omit<Made, 'node'> | undefined;
}

/** The node of a job tells the home of a checkpoint that it is about to make, or has made. */
export const keepCall: Call<Keep, void> = {
  name: 'job.keep',
  question(value) {
    const asked = fields(value, 'a checkpoint');
    return {
      job: readJobId(asked),
      life: whole(asked, 'life'),
      from: perhaps(asked, 'from', (all, name) => {
        const from = fields(all.get(name), name);
        return { input: whole(from, 'input'), control: whole(from, 'control') };
      }),
      made: perhaps(asked, 'made', (all, name) => {
        const made = fields(all.get(name), name);
        return { number: whole(made, 'number', 1), at: whole(made, 'at'), bytes: whole(made, 'bytes') };
      }),
    };
  },
  answer: readNothing,
};
