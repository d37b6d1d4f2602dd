// The luggage of a job: everything that goes with it besides its memory, on a move and in a checkpoint.
// That is its history, the wishes of its user, the positions of its streams, and the versions that it needs.

import { amount, flag, whole } from '../../base/fields.ts';
import { nodeIdMax } from '../map/map.ts';
import { nodeId } from './job-spec.ts';
import { inner, listOf, optional, shape, textUpTo, wholeIn, wordOf } from './shapes.ts';

export const readWishes = shape({
  /** mosrun -L, nomig, or the file `lock`: the balancer does not move the job. */
  locked: flag,
  /** mosrun -j: the nodes that the job may be on; absent: all nodes. */
  allowed: optional(listOf(nodeIdMax, nodeId)),
  /** mosrun -c, -i: what the job does most. */
  hint: optional(wordOf(['cpu', 'io'])),
  /** mosrun -n, -s, -f, -t, -d: thousandths of the job's statistics that are kept after each interval, in seconds. */
  decay: optional(inner({ keep: wholeIn(0, 1000), interval: optional(wholeIn(1, 3600)) })),
  /** mosrun -A: minutes between checkpoints; absent: none are made. */
  checkpoint: optional(wholeIn(1)),
});

/** The wishes of a job's user: the options of mosrun. */
export type Wishes = ReturnType<typeof readWishes>;

export const noWishes: Wishes = { locked: false };

/** Most nodes that a job remembers: enough for five minutes of moves every few seconds. Older moves say nothing. */
export const leftMax = 128;

const version = textUpTo(200);
/** The features of a processor, as `flags` in /proc/cpuinfo has them: some 150 today. */
const features = listOf(1000, version);

export const readLuggage = shape({
  /** How often the job has moved. */
  moves: whole,
  /** Processor time that the job has used on all nodes, in milliseconds. */
  used: amount,
  /** Processors that the job wants. */
  cpu: amount,
  /** Bytes of its memory that the job writes in a second. */
  dirtyRate: amount,
  /** Part of its time, 0 to 1, that the job waited for the files of its home. */
  calls: optional(amount),
  /** The nodes that the job has left, and how many milliseconds ago. */
  left: listOf(leftMax, inner({ node: nodeId, ago: amount })),
  wishes: inner(readWishes),
  /** The home has called the job back. */
  recalled: flag,
  /** Milliseconds since the job's last checkpoint, or since the job began. */
  checkpointed: optional(amount),
  /** The features of the processor that the job's programs may have seen; absent: those of the node where it runs. */
  features: optional(features),
});

export type Luggage = ReturnType<typeof readLuggage>;

/** Returns the luggage of a job without a history. It counts as one that computes, so that forty that begin at once do not all begin on one node. */
export function firstLuggage(wishes: Wishes): Luggage {
  return { moves: 0, used: 0, cpu: 1, dirtyRate: 0, left: [], wishes, recalled: false };
}

export const readPositions = shape({ input: whole, inputEnded: flag, output: whole, errors: whole, control: optional(whole), events: optional(whole) });

/** Offsets in the streams of a job: the number of bytes that have passed through each channel since the job began; 0 if absent. */
export type StreamPositions = ReturnType<typeof readPositions>;

/**
 * `agent`: the number of the job protocol, not the agent's version. `kernel`: as `uname -r` prints it. `criu`: empty on a node without criu.
 * `image`: the farm's image that the node has booted; empty if that is not known.
 */
export const readVersions = shape({ agent: version, kernel: version, criu: version, image: version, features });

/** The properties of a node that must be the same where a job is frozen and where it is restored. */
export type Versions = ReturnType<typeof readVersions>;
