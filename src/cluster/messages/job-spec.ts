// The job spec: program, credentials and mounts. Sent with every start and migration, and fully validated because the
// engine executes it.

import * as z from 'zod/mini';
import {
  flag,
  integer,
  integerIn,
  listOf,
  objectParser,
  optional,
  parser,
  refined,
  signed,
  text,
  textUpTo,
} from '../../base/json/schemas.ts';
import { jobIdSchema } from '../job-id.ts';
import { maxNodeId } from '../map/map-entry.ts';

export const nodeId = integerIn(1, maxNodeId);

/** Parses a terminal size; 0 means not yet set. */
export const readWindow = objectParser(() => ({ columns: integerIn(0, 0xffff), rows: integerIn(0, 0xffff) }));
export type Window = ReturnType<typeof readWindow>;

/** Parses a resource limit named as in prlimit(1). An absent value means unlimited. */
const readLimit = objectParser(() => ({
  resource: refined(text, (name) => /^[a-z]{1,32}$/.test(name), 'no name of a limit'),
  soft: optional(integer),
  hard: optional(integer),
}));
export type Limit = ReturnType<typeof readLimit>;

/** Effectively limited by the 1 MiB stream header. */
const stringList = listOf(2 ** 20, textUpTo(2 ** 20));
const userId = integerIn(0, 0xffffffff);
const path = refined(
  text,
  (value) => value.startsWith('/') && !value.includes('\0') && !value.split('/').includes('..'),
  'no absolute path',
);

const readFields = objectParser(() => ({
  id: jobIdSchema,
  /** The node on which the user called mosrun. */
  home: nodeId,
  /** The home node's host name, which the job sees wherever it runs. */
  hostname: textUpTo(255),
  /** Pid of mosrun on the home node, which identifies the job to its user. */
  deputy: integerIn(1, 2 ** 22),
  /** The program (a path, or a name to find in PATH) and its arguments. */
  args: refined(stringList, ({ length }) => length > 0, 'no program'),
  /** The program's argv[0], if it differs from the path: mosrun -z. */
  name: optional(text),
  /** Variables in the form `NAME=value`. */
  environment: stringList,
  directory: path,
  umask: integerIn(0, 0o777),
  uid: userId,
  gid: userId,
  groups: listOf(65_536, userId),
  niceness: signed,
  limits: listOf(64, readLimit.schema),
  /** Output mode: a pty, one pipe for stdout and stderr, or two pipes. */
  streams: z.enum(['terminal', 'merged', 'separate']),
  /** Initial terminal size. */
  window: optional(readWindow.schema),
  /** The home node's mount points visible to the job, excluding the root, parents first: `/tmp`, `/home`. */
  mounts: listOf(1000, path),
  /** The image that the home node booted, `/NAME/VERSION`; empty if unknown. */
  image: textUpTo(200),
  /** Generation: the number of restores from a checkpoint, absent if none. Supersedes copies of earlier generations. */
  life: optional(integer),
  /** The original id and checkpoint key, if the job was restored for another home node. */
  origin: optional(jobIdSchema),
  /** mosrun --portable: the job uses only baseline x86-64 instructions. */
  portable: optional(flag),
}));

/** Identical on every node. Derived from the deputy's /proc entries, which prevents impersonation. */
export type JobSpec = ReturnType<typeof readFields>;
export type StreamKind = JobSpec['streams'];

/** Throws `WireError` `shape`. */
export const readSpec = parser(() =>
  readFields.schema.check(
    z.refine(({ id, home, deputy }) => id.startsWith(`${home}-${deputy}-`), {
      path: ['id'],
      error: 'not of this home and deputy',
      abort: true,
    }),
  ),
);
