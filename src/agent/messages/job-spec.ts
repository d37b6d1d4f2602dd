// The specification of a job: the program to run, its user, and the place of its files.
// The specification goes with every start and move. Each field is checked, because the job engine starts programs by it.
import { type Fields, fields, list, malformed, oneOf, perhaps, signed, text, texts, whole, wholes } from '../../base/fields.ts';
import { type JobId, readJobId } from '../../cluster/job-id.ts';
import { nodeIdMax } from '../../cluster/map/map.ts';

/** The size of a terminal. */
export interface Window {
  readonly columns: number;
  readonly rows: number;
}

/** A resource limit, as in /proc/PID/limits; `undefined` means unlimited. */
export interface Limit {
  /** Name of the resource, as in prlimit(1): nofile, stack, ... */
  readonly resource: string;
  readonly soft: number | undefined;
  readonly hard: number | undefined;
}

const streamKinds = ['terminal', 'merged', 'separate'] as const;
/** How a job's output reaches its deputy: through a terminal of the job's own, through one pipe for stdout and stderr, or through two. */
export type StreamKind = (typeof streamKinds)[number];

/**
 * The specification of a job, the same for its whole life and on every node. It is taken from /proc of the deputy, so that nobody can claim to be somebody
 * else.
 */
export interface JobSpec {
  readonly id: JobId;
  /** The node on which the user called mosrun. */
  readonly home: number;
  /** Host name of the home: the job sees it as its own. */
  readonly hostname: string;
  /** Process id of mosrun on the home: the user knows the job by this number. */
  readonly deputy: number;
  /** The program to look for in PATH, or its path, and its arguments. */
  readonly args: readonly string[];
  /** The program's argv[0], if it differs from the path: mosrun -z. */
  readonly name: string | undefined;
  /** Variables in the form `NAME=value`. */
  readonly environment: readonly string[];
  readonly directory: string;
  readonly umask: number;
  readonly uid: number;
  readonly gid: number;
  readonly groups: readonly number[];
  readonly niceness: number;
  readonly limits: readonly Limit[];
  readonly streams: StreamKind;
  /** Size of the terminal when the job began. */
  readonly window: Window | undefined;
  /** Mounts of the home node below its root that the job sees, absolute, parents first: `/tmp`, `/home`. */
  readonly mounts: readonly string[];
  /** The image that the home has booted, `/NAME/VERSION`; empty where that is not known. */
  readonly image: string;
  /** Number of times that the job was restored from a checkpoint; absent if never. A copy from an earlier life does not count as the job any more. */
  readonly life?: number;
  /** The job's first id, if it has been restored for another home: its checkpoints are kept under this id. */
  readonly origin?: JobId;
  /** The job was a plain process, which is its deputy now. Its streams carry the frames of adoption/frames-script.ts. */
  readonly adopted?: true;
  /** mosrun --portable: the job's programs use only the instructions of every x86-64. */
  readonly portable?: true;
}

/** Most characters of a text and most items of a list: the header of a stream has at most 1 MiB. */
const bytesMax = 2 ** 20;
/** Largest user or group id. */
const idMax = 0xffffffff;
/** Largest process id of a 64-bit kernel (pid_max). */
const pidMax = 2 ** 22;
const limitsMax = 64;
const mountsMax = 1000;
/** Length of an image's name and version. */
const imageMax = 200;

/** Throws `WireError` `shape`. */
export function readSpec(value: unknown): JobSpec {
  const from = fields(value, 'spec');
  const life = perhaps(from, 'life', whole);
  const origin = perhaps(from, 'origin', readJobId);
  const spec: JobSpec = {
    id: readJobId(from, 'id'),
    home: whole(from, 'home', 1, nodeIdMax),
    hostname: text(from, 'hostname', 255),
    deputy: whole(from, 'deputy', 1, pidMax),
    args: texts(from, 'args', bytesMax, bytesMax),
    name: perhaps(from, 'name', text),
    environment: texts(from, 'environment', bytesMax, bytesMax),
    directory: path(from, 'directory'),
    umask: whole(from, 'umask', 0, 0o777),
    uid: whole(from, 'uid', 0, idMax),
    gid: whole(from, 'gid', 0, idMax),
    groups: wholes(from, 'groups', 65_536, 0, idMax),
    niceness: signed(from, 'niceness'),
    limits: list(from, 'limits', limitsMax, readLimit),
    streams: oneOf(from, 'streams', streamKinds),
    window: perhaps(from, 'window', readWindow),
    mounts: list(from, 'mounts', mountsMax, (item) => path(new Map([['mount', item]]), 'mount')),
    image: text(from, 'image', imageMax),
    ...(life === undefined ? {} : { life }),
    ...(origin === undefined ? {} : { origin }),
    ...(from.get('adopted') === true ? { adopted: true } : {}),
    ...(from.get('portable') === true ? { portable: true } : {}),
  };
  if (spec.args.length === 0) throw malformed('args', 'no program');
  if (!spec.id.startsWith(`${spec.home}-${spec.deputy}-`)) throw malformed('id', 'not of this home and deputy');
  return spec;
}

function readLimit(value: unknown): Limit {
  const from = fields(value, 'limit');
  const resource = text(from, 'resource', 32);
  if (!/^[a-z]+$/.test(resource)) throw malformed('resource', 'no name of a limit');
  return { resource, soft: perhaps(from, 'soft', whole), hard: perhaps(from, 'hard', whole) };
}

/** Reads the size of a terminal. A terminal that has no size yet says 0. */
export function readWindow(from: Fields, name: string): Window {
  const window = fields(from.get(name), name);
  return { columns: whole(window, 'columns', 0, 0xffff), rows: whole(window, 'rows', 0, 0xffff) };
}

function path(from: Fields, name: string): string {
  const value = text(from, name);
  if (value.startsWith('/') && !value.includes('\0') && !value.split('/').includes('..')) return value;
  throw malformed(name, 'no absolute path');
}
