// Reads /proc for an ordinary process, which is one outside any self-contained job. Reads are synchronous, since these
// files never block on a disk or server.

import { readlinkSync } from 'node:fs';
import {
  ifExists,
  isForked,
  type ProcessStat,
  parseMemory,
  parseProcessStat,
  readTextOrEmpty,
  statOf,
} from '../proc/processes.ts';

export interface ProcessInfo extends ProcessStat {
  readonly name: string;
  /** The real, effective, saved and file system ids. */
  readonly uids: readonly number[];
  readonly gids: readonly number[];
  /** Pid of its tracer, or 0. */
  readonly tracer: number;
  /** Private memory in bytes. */
  readonly memory: number;
  /** The size of the code of its shared libraries. */
  readonly libraryBytes: number;
  /** True if it has executed no program since its fork. */
  readonly isForked: boolean;
  /** Cgroup path, relative to the cgroup2 root. */
  readonly cgroup: string;
  /** True if the process descends from a login: pam_loginuid(8). */
  readonly hasLogin: boolean;
  /** True if it has a seccomp filter, or other pids, clocks or user ids than the agent. */
  readonly isSandboxed: boolean;
}

const noLogin = '4294967295';
let ownNamespaces: string | undefined;

/** Returns undefined if the process has ended. */
export function readProcessInfo(pid: number): ProcessInfo | undefined {
  const text = (name: string): string => readTextOrEmpty(`/proc/${pid}/${name}`);
  const status = text('status');
  const cgroups = text('cgroup');
  const login = text('loginuid');
  const namespaces = namespacesOf(pid);
  // This comes last, so that a process that ends in between is not described by empty files.
  const stat = text('stat');
  if (stat === '' || status === '') return undefined;
  const numbers = (field: string) =>
    (new RegExp(`^${field}:\t(.*)$`, 'm').exec(status)?.[1] ?? '0').split('\t').map(Number);
  ownNamespaces ??= namespacesOf('self');
  return {
    ...parseProcessStat(stat),
    name: (/\((.*)\)/s.exec(stat)?.[1] ?? '').replace(/[^\x20-\x7e]/g, '?'),
    uids: numbers('Uid'),
    gids: numbers('Gid'),
    tracer: numbers('TracerPid')[0] ?? 0,
    memory: parseMemory(status, 'private'),
    libraryBytes: 1024 * Number(/^VmLib:\s+(\d+)/m.exec(status)?.[1] ?? 0),
    isForked: isForked(stat),
    cgroup: /^0::(.*)$/m.exec(cgroups)?.[1] ?? '',
    hasLogin: !['', noLogin].includes(login),
    isSandboxed: numbers('Seccomp')[0] !== 0 || namespaces !== ownNamespaces,
  };
}

/** Returns the parent, its parent and so on, without init. */
export function ancestorsOf(pid: number): readonly number[] {
  const parent = statOf(pid)?.parent ?? 0;
  return parent > 1 ? [parent, ...ancestorsOf(parent)] : [];
}

function namespacesOf(pid: number | 'self'): string {
  return ['pid', 'time', 'user'].map((kind) => ifExists(() => readlinkSync(`/proc/${pid}/ns/${kind}`))).join();
}
