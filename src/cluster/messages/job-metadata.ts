// Job metadata for migrations and checkpoints: history, mosrun options, stream offsets, versions.

import * as z from 'zod/mini';
import {
  flag,
  integer,
  integerIn,
  listOf,
  nonNegative,
  object,
  objectParser,
  optional,
  textUpTo,
} from '../../base/json/schemas.ts';
import { maxNodeId } from '../map/map-entry.ts';
import { nodeId } from './job-spec.ts';

export const readJobOptions = objectParser(() => ({
  /** mosrun -L, nomig, or the file `lock`: the balancer does not move the job. */
  locked: flag,
  /** mosrun -j: permitted nodes. Default: all. */
  allowed: optional(listOf(maxNodeId, nodeId)),
  /** mosrun -c, -i: CPU-bound or I/O-bound. */
  hint: optional(z.enum(['cpu', 'io'])),
  /** mosrun -n, -s, -f, -t, -d: thousandths of the statistics retained every `interval` seconds. */
  decay: optional(object({ keep: integerIn(0, 1000), interval: optional(integerIn(1, 3600)) })),
  /** mosrun -A: minutes between checkpoints. Default: none. */
  checkpoint: optional(integerIn(1)),
}));

/** The user's mosrun options. */
export type JobOptions = ReturnType<typeof readJobOptions>;

export const defaultJobOptions: JobOptions = { locked: false };

/** The most nodes in a job's history, which covers five minutes of migrations every few seconds. */
export const maxNodeHistory = 128;

const version = textUpTo(200);
/** CPU `flags` from /proc/cpuinfo, currently about 150. */
const features = listOf(1000, version);

export const readJobMetadata = objectParser(() => ({
  /** Migration count. */
  moves: integer,
  /** CPU time on all nodes, in milliseconds. */
  used: nonNegative,
  /** Demand in CPUs. */
  cpu: nonNegative,
  /** Bytes dirtied per second. */
  dirtyRate: nonNegative,
  /** Fraction of time spent in NFS calls to the home node. */
  calls: optional(nonNegative),
  /** The nodes that the job has left, and how many milliseconds ago. */
  left: listOf(maxNodeHistory, object({ node: nodeId, ago: nonNegative })),
  /** The job's options. Agents of all versions send and store them under this key. */
  wishes: readJobOptions.schema,
  /** The home node has recalled the job. */
  recalled: flag,
  /** Milliseconds since the last checkpoint, or the job's start. */
  checkpointed: optional(nonNegative),
  /** CPU features the job may have detected. Default: those of its current node. */
  features: optional(features),
}));

export type JobMetadata = ReturnType<typeof readJobMetadata>;

/** A new job counts as CPU-bound, so that a burst of starts is spread across nodes. */
export function initialJobMetadata(jobOptions: JobOptions): JobMetadata {
  return { moves: 0, used: 0, cpu: 1, dirtyRate: 0, left: [], wishes: jobOptions, recalled: false };
}

export const readPositions = objectParser(() => ({
  input: integer,
  inputEnded: flag,
  output: integer,
  errors: integer,
  control: optional(integer),
  events: optional(integer),
}));

/** Bytes passed through each channel since the job started; 0 if absent. */
export type StreamPositions = ReturnType<typeof readPositions>;

/**
 * `agent`: the job protocol version, not the agent's release. `kernel`: as in `uname -r`. `criu`: empty if not
 * installed. `image`: the image that the node booted; empty if unknown.
 */
export const readVersions = objectParser(() => ({
  agent: version,
  kernel: version,
  criu: version,
  image: version,
  features,
}));

/** What must match between the dumping and the restoring node. */
export type Versions = ReturnType<typeof readVersions>;
