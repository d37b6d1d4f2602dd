// The lines of /hpc/info, each of which is a node or a job as JSON. The agent writes them, and the tools read them.
import * as z from 'zod/mini';
import {
  flag,
  integer,
  isTrue,
  listOf,
  mapped,
  nonNegative,
  object,
  objectParser,
  optional,
  text,
  textUpTo,
  withDefault,
} from '../../base/json/schemas.ts';
import { adminFlags, measureFields } from '../../cluster/entry.ts';

const nodeFields = {
  id: integer,
  name: text,
  address: text,
  status: z.enum(['up', 'suspect', 'down', 'left', 'unknown']),
  speed: nonNegative,
  cpus: integer,
  guests: integer,
  version: text,
  flags: adminFlags(flag),
  /** Milliseconds since the node made this entry. A node never seen has infinite age, which JSON encodes as null. */
  age: withDefault(nonNegative, Number.POSITIVE_INFINITY),
  /** True for another node of a sealed farm that is not in `trusted_nodes`. */
  untrusted: optional(flag),
  ...measureFields,
};

export const readNode = objectParser(() => nodeFields);
export type HpcNode = ReturnType<typeof readNode>;

/** `abroad`: the number of this node's own jobs that run elsewhere. */
export const readSelf = objectParser(() => ({ ...nodeFields, gateways: integer, abroad: integer }));
export type SelfNode = ReturnType<typeof readSelf>;

/** The most messages in each list of a job's entry. */
const maxMessages = 10_000;
/** A message may contain several paths. */
const message = textUpTo(65_536);

export const readJob = objectParser(() => ({
  /** Process id of the job's mosrun process, or of the original, on this node. */
  pid: integer,
  uid: integer,
  command: text,
  /** The node on which the job runs, even if it is this one. */
  node: integer,
  atHome: flag,
  moves: integer,
  locked: flag,
  goingTo: optional(integer),
  /** Demand in CPUs. */
  cpu: nonNegative,
  /** In bytes. */
  memory: nonNegative,
  /** CPU time in milliseconds. */
  used: nonNegative,
  obstacles: listOf(maxMessages, object({ code: text, message, remedy: message })),
  holds: listOf(maxMessages, message),
  thinks: message,
  /** Outcome of the last `goto`: empty, `moving`, `done`, `failed: ...`. */
  asked: message,
  /** Lines about the job's checkpoints; empty for a job without checkpoints. */
  saved: listOf(maxMessages, message),
  /** True for an ordinary process, which is adopted when it migrates. */
  isPlain: mapped(isTrue, (isPlain): boolean | undefined => isPlain || undefined),
  /** Whether it survives the loss of the other node. `needs-consent`: it is at home because it would not. */
  protection: z.optional(z.enum(['protected', 'unprotected', 'needs-consent'])),
}));

/** A job whose home is this node. */
export type HpcJob = ReturnType<typeof readJob>;
