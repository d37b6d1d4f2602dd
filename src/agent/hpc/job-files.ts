// The directories /hpc/jobs/PID, of jobs that have their home here, and /hpc/remote/PID, of guests.
// openMosix had the files of /hpc/jobs/PID in /proc/PID. Source: docs/reference/openmosix.md 4.5 and 4.6.
import type { LiveDirectory, LiveFile, LiveObject } from '../../tree/live-tree.ts';
import { TreeError } from '../../tree/tree.ts';

/** A job that has its home on this node. */
export interface HpcJob {
  /** Process id of the job's deputy on this node. */
  readonly pid: number;
  readonly uid: number;
  readonly command: string;
  /** Id of the node on which the job runs; this node's id if the job is at home. */
  readonly node: number;
  readonly atHome: boolean;
  readonly moves: number;
  readonly locked: boolean;
  readonly goingTo: number | undefined;
  /** Number of processors that the job could use. */
  readonly cpu: number;
  /** Memory of the job, in bytes. */
  readonly memory: number;
  /** Processor time that the job has used, in milliseconds. */
  readonly used: number;
  readonly obstacles: readonly { readonly code: string; readonly message: string; readonly remedy: string }[];
  readonly holds: readonly string[];
  readonly thinks: string;
  /** Outcome of the last `goto`: empty, `moving`, `done`, `failed: ...`. */
  readonly asked: string;
  /** Lines about the job's checkpoints; empty for a job without checkpoints. */
  readonly saved: readonly string[];
  /** True for a plain process, which becomes a job when it is to move. */
  readonly isPlain?: boolean;
}

/** A job of another home that runs here. */
export interface HpcGuest {
  /** Process id of the job's first process on this node. */
  readonly pid: number;
  readonly home: number;
  /** Process id of the job's deputy on its home node. */
  readonly deputy: number;
  readonly uid: number;
  readonly gid: number;
  readonly command: string;
  /** Memory of the job, in bytes. */
  readonly memory: number;
  /** Processor time that the job has used, in milliseconds. */
  readonly used: number;
  readonly moves: number;
}

export interface JobSource {
  readonly jobs: () => readonly HpcJob[];
  /** Describes a plain process as a job; undefined if there is none with this pid, or if this node adopts none. */
  readonly plain: (pid: number) => HpcJob | undefined;
  readonly guests: () => readonly HpcGuest[];
  /** Moves a job: `place` is a node, 0 for the job's home, or -1 for the balancer's choice. @throws FarmError */
  readonly send: (pid: number, place: string) => void;
  readonly lock: (pid: number, locked: boolean) => void;
  /** Moves a guest, given by its process id on this node; `place` is as for `send`. @throws FarmError */
  readonly sendGuest: (pid: number, place: string) => void;
}

const pageBytes = 4096;
/** Unit in which proc(5) counts processor time (USER_HZ), in milliseconds. */
const tick = 10;

/** Handles a write to a file: runs `act` with the text. An exception becomes the writer's errno. */
export type Taking = (name: string, text: string, act: (text: string) => void) => void;

export function jobsDirectory(source: JobSource, take: Taking): LiveDirectory {
  const file = (pid: number, read: (job: HpcJob) => string): LiveFile => ({ kind: 'file', read: () => `${read(findJob(source, pid))}\n` });
  return numbered(
    () => source.jobs(),
    source.plain,
    ({ pid, uid }) => {
      const goto = (name: string): LiveFile => ({
        ...file(pid, ({ asked }) => asked),
        owner: uid,
        write: (text) => take(`jobs/${pid}/${name}`, text, (place) => source.send(pid, place)),
      });
      return {
        where: file(pid, ({ atHome, node }) => (atHome ? '0' : String(node))),
        info: file(pid, (job) => JSON.stringify(job)),
        nmigs: file(pid, ({ moves }) => String(moves)),
        cantmove: {
          kind: 'file',
          read: () =>
            findJob(source, pid)
              .obstacles.map(({ message }) => `${message}\n`)
              .join(''),
        },
        goto: goto('goto'),
        migrate: goto('migrate'),
        lock: {
          ...file(pid, ({ locked }) => (locked ? '1' : '0')),
          owner: uid,
          write: (text) => take(`jobs/${pid}/lock`, text, (word) => source.lock(pid, word.trim() !== '0')),
        },
      };
    },
  );
}

export function guestsDirectory(source: JobSource, take: Taking): LiveDirectory {
  const file = (pid: number, read: (guest: HpcGuest) => string): LiveFile => ({ kind: 'file', read: () => `${read(findGuest(source, pid))}\n` });
  return numbered(
    () => source.guests(),
    () => undefined,
    ({ pid }) => {
      const goto = (name: string): LiveFile => ({
        ...file(pid, () => ''),
        write: (text) => take(`remote/${pid}/${name}`, text, (place) => source.sendGuest(pid, place)),
      });
      return {
        from: file(pid, ({ home }) => String(home)),
        identity: file(pid, ({ deputy, uid, gid, command }) => `pid=${deputy} uid=${uid} gid=${gid} comm=${command}`),
        statm: file(pid, ({ memory }) => String(Math.ceil(memory / pageBytes))),
        stats: file(pid, ({ used, moves }) => `utime=${Math.round(used / tick)} nmigs=${moves}`),
        goto: goto('goto'),
        migrate: goto('migrate'),
      };
    },
  );
}

function findJob(source: JobSource, pid: number): HpcJob {
  const job = source.jobs().find((one) => one.pid === pid) ?? source.plain(pid);
  if (job === undefined) throw new TreeError('STALE', `job ${pid} has ended`);
  return job;
}

function findGuest(source: JobSource, pid: number): HpcGuest {
  const guest = source.guests().find((one) => one.pid === pid);
  if (guest === undefined) throw new TreeError('STALE', `guest ${pid} has gone`);
  return guest;
}

/** Returns a directory with one subdirectory for each item of `list`, named by its process id. `unlisted` finds further items, which no listing shows. */
function numbered<Item extends { readonly pid: number }>(
  list: () => readonly Item[],
  unlisted: (pid: number) => Item | undefined,
  files: (item: Item) => Readonly<Record<string, LiveObject>>,
): LiveDirectory {
  return {
    kind: 'directory',
    names: () => list().map(({ pid }) => String(pid)),
    child(name) {
      const item = list().find(({ pid }) => String(pid) === name) ?? (/^[1-9]\d{0,6}$/.test(name) ? unlisted(Number(name)) : undefined);
      if (item === undefined) return undefined;
      const all = new Map(Object.entries(files(item)));
      return { kind: 'directory', names: () => all.keys(), child: (file) => all.get(file) };
    },
  };
}
