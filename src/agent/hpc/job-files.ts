// /hpc/jobs/PID for this home node's jobs (/proc/PID in openMosix) and /hpc/remote/PID for guests. See
// src/agent/openmosix.md 4.5 and 4.6.

import type { LiveDirectory, LiveFile, LiveObject } from '../../vfs/live-tree.ts';
import { TreeError } from '../../vfs/tree.ts';
import type { HpcJob } from './info.ts';

/** A guest: a job from another home node that runs here. */
export interface HpcGuest {
  /** Local pid of the job's init. */
  readonly pid: number;
  readonly home: number;
  /** Process id of the job's mosrun process, or of the original, on its home node. */
  readonly deputy: number;
  readonly uid: number;
  readonly gid: number;
  readonly command: string;
  /** In bytes. */
  readonly memory: number;
  /** CPU time in milliseconds. */
  readonly used: number;
  readonly moves: number;
}

export interface JobSource {
  readonly jobs: () => readonly HpcJob[];
  /** Describes an ordinary process as a job; undefined if it does not exist or adoption is off. */
  readonly unlisted: (pid: number) => HpcJob | undefined;
  readonly guests: () => readonly HpcGuest[];
  /** Moves a job: `place` is a node, 0 for the job's home, or -1 for the balancer's choice. @throws FarmError */
  readonly send: (pid: number, place: string) => void;
  readonly lock: (pid: number, locked: boolean) => void;
  /** Moves a guest, given by its process id on this node; `place` is as for `send`. @throws FarmError */
  readonly sendGuest: (pid: number, place: string) => void;
}

const pageBytes = 4096;
/** The CPU time unit of proc(5) (USER_HZ). */
const tickMs = 10;

/** Handles a write to a file: runs `act` with the text. An exception becomes the writer's errno. */
export type WriteHandler = (name: string, text: string, act: (text: string) => void) => void;

export function jobsDirectory(source: JobSource, handleWrite: WriteHandler): LiveDirectory {
  const file = (pid: number, read: (job: HpcJob) => string): LiveFile => ({
    kind: 'file',
    read: () => `${read(findJob(source, pid))}\n`,
  });
  return pidDirectory(
    () => source.jobs(),
    source.unlisted,
    ({ pid, uid }) => {
      const goto = (name: string): LiveFile => ({
        ...file(pid, ({ asked }) => asked),
        owner: uid,
        write: (text) => handleWrite(`jobs/${pid}/${name}`, text, (place) => source.send(pid, place)),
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
          write: (text) => handleWrite(`jobs/${pid}/lock`, text, (word) => source.lock(pid, word.trim() !== '0')),
        },
      };
    },
  );
}

export function guestsDirectory(source: JobSource, handleWrite: WriteHandler): LiveDirectory {
  const file = (pid: number, read: (guest: HpcGuest) => string): LiveFile => ({
    kind: 'file',
    read: () => `${read(findGuest(source, pid))}\n`,
  });
  return pidDirectory(
    () => source.guests(),
    () => undefined,
    ({ pid }) => {
      const goto = (name: string): LiveFile => ({
        ...file(pid, () => ''),
        write: (text) => handleWrite(`remote/${pid}/${name}`, text, (place) => source.sendGuest(pid, place)),
      });
      return {
        from: file(pid, ({ home }) => String(home)),
        identity: file(pid, ({ deputy, uid, gid, command }) => `pid=${deputy} uid=${uid} gid=${gid} comm=${command}`),
        statm: file(pid, ({ memory }) => String(Math.ceil(memory / pageBytes))),
        stats: file(pid, ({ used, moves }) => `utime=${Math.round(used / tickMs)} nmigs=${moves}`),
        goto: goto('goto'),
        migrate: goto('migrate'),
      };
    },
  );
}

function findJob(source: JobSource, pid: number): HpcJob {
  const job = source.jobs().find((one) => one.pid === pid) ?? source.unlisted(pid);
  if (job === undefined) throw new TreeError('STALE', `job ${pid} has ended`);
  return job;
}

function findGuest(source: JobSource, pid: number): HpcGuest {
  const guest = source.guests().find((one) => one.pid === pid);
  if (guest === undefined) throw new TreeError('STALE', `guest ${pid} has gone`);
  return guest;
}

/** Returns a directory with a subdirectory per pid in `list`. `unlisted` resolves entries hidden from listings. */
function pidDirectory<Item extends { readonly pid: number }>(
  list: () => readonly Item[],
  unlisted: (pid: number) => Item | undefined,
  files: (item: Item) => Readonly<Record<string, LiveObject>>,
): LiveDirectory {
  return {
    kind: 'directory',
    names: () => list().map(({ pid }) => String(pid)),
    child(name) {
      const item =
        list().find(({ pid }) => String(pid) === name) ??
        (/^[1-9]\d{0,6}$/.test(name) ? unlisted(Number(name)) : undefined);
      if (item === undefined) return undefined;
      const all = new Map(Object.entries(files(item)));
      return { kind: 'directory', names: () => all.keys(), child: (file) => all.get(file) };
    },
  };
}
