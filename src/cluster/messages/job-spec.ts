// The specification of a job: the program to run, its user, and the place of its files.
// The specification goes with every start and move. Each field is checked, because the job engine starts programs by it.

import { flag, malformed, signed, text, whole } from '../../base/fields.ts';
import { readJobId } from '../job-id.ts';
import { nodeIdMax } from '../map/map.ts';
import { inner, listOf, optional, shape, tested, textUpTo, wholeIn, wordOf } from './shapes.ts';

export const nodeId = wholeIn(1, nodeIdMax);

/** Reads the size of a terminal. A terminal that has no size yet says 0. */
export const readWindow = shape({ columns: wholeIn(0, 0xffff), rows: wholeIn(0, 0xffff) });
export type Window = ReturnType<typeof readWindow>;

/** Reads a resource limit, by its name in prlimit(1): nofile, stack, ... An absent bound means unlimited. */
const readLimit = shape({ resource: tested(text, (name) => /^[a-z]{1,32}$/.test(name), 'no name of a limit'), soft: optional(whole), hard: optional(whole) });
export type Limit = ReturnType<typeof readLimit>;

/** The header of a stream has at most 1 MiB, which bounds both the length of these lists and that of their texts. */
const words = listOf(2 ** 20, textUpTo(2 ** 20));
const userId = wholeIn(0, 0xffffffff);
const path = tested(text, (value) => value.startsWith('/') && !value.includes('\0') && !value.split('/').includes('..'), 'no absolute path');

const readFields = shape({
  id: readJobId,
  /** The node on which the user called mosrun. */
  home: nodeId,
  /** Host name of the home: the job sees it as its own. */
  hostname: textUpTo(255),
  /** Process id of mosrun on the home: the user knows the job by this number. */
  deputy: wholeIn(1, 2 ** 22),
  /** The program to look for in PATH, or its path, and its arguments. */
  args: tested(words, ({ length }) => length > 0, 'no program'),
  /** The program's argv[0], if it differs from the path: mosrun -z. */
  name: optional(text),
  /** Variables in the form `NAME=value`. */
  environment: words,
  directory: path,
  umask: wholeIn(0, 0o777),
  uid: userId,
  gid: userId,
  groups: listOf(65_536, userId),
  niceness: signed,
  limits: listOf(64, inner(readLimit)),
  /** How the job's output reaches its deputy: through a terminal of the job's own, through one pipe for stdout and stderr, or through two. */
  streams: wordOf(['terminal', 'merged', 'separate']),
  /** Size of the terminal when the job began. */
  window: optional(inner(readWindow)),
  /** Mounts of the home node below its root that the job sees, parents first: `/tmp`, `/home`. */
  mounts: listOf(1000, path),
  /** The image that the home has booted, `/NAME/VERSION`; empty where that is not known. */
  image: textUpTo(200),
  /** Number of times that the job was restored from a checkpoint; absent if never. A copy from an earlier life does not count as the job any more. */
  life: optional(whole),
  /** The job's first id, if it has been restored for another home: its checkpoints are kept under this id. */
  origin: optional(readJobId),
  /** The job was a plain process, which is its deputy now. Its streams carry the frames of helpers/adoption/frames.pl. */
  adopted: optional(flag),
  /** mosrun --portable: the job's programs use only the instructions of every x86-64. */
  portable: optional(flag),
});

/** The specification is the same for a job's whole life and on every node. It is taken from /proc of the deputy, so nobody can claim to be somebody else. */
export type JobSpec = ReturnType<typeof readFields>;
export type StreamKind = JobSpec['streams'];

/** Throws `WireError` `shape`. */
export function readSpec(value: unknown): JobSpec {
  const spec = readFields(value);
  if (!spec.id.startsWith(`${spec.home}-${spec.deputy}-`)) throw malformed('id', 'not of this home and deputy');
  return spec;
}
