// Reads /proc for a plain process (one outside any job) and its descendants. Reads are synchronous, since these files
// never block on a disk or server.

import { readdirSync, readlinkSync } from 'node:fs';
import { FarmError, systemCode } from '../../../base/errors.ts';
import { type FileLock, parseLocks } from '../criu/file-locks.ts';
import { type ProcessStat, parseProcessStat, readTextOrEmpty } from '../criu/processes.ts';

/** An open descriptor: proc_pid_fd(5), proc_pid_fdinfo(5). */
export interface Descriptor {
  readonly pid: number;
  readonly fd: number;
  /** The path, or a name such as `pipe:[INODE]`. */
  readonly link: string;
  readonly flags: number;
  readonly mount: number;
  /** The inode number, as a string because it may need 64 bits. */
  readonly inode: string;
  readonly locks: readonly FileLock[];
}

export interface PlainProcess extends ProcessStat {
  readonly name: string;
  /** The fields of proc_pid_status(5), by name. */
  readonly status: ReadonlyMap<string, string>;
  /** Cgroup path, relative to the cgroup2 root. */
  readonly cgroup: string;
  /** True if the process descends from a login: pam_loginuid(8). */
  readonly hasLogin: boolean;
  readonly limits: string;
  /** Its namespaces, root directory and AppArmor or SELinux profile. */
  readonly walls: readonly string[];
  readonly descriptors: readonly Descriptor[];
}

const wallLinks = ['ns/cgroup', 'ns/ipc', 'ns/mnt', 'ns/net', 'ns/pid', 'ns/time', 'ns/user', 'ns/uts', 'root'];
const noLogin = '4294967295';

/** Returns undefined if the process has ended. */
function readPlain(pid: number): PlainProcess | undefined {
  const text = (name: string): string => readTextOrEmpty(`/proc/${pid}/${name}`);
  const stat = text('stat');
  const lines = text('status').split('\n');
  if (stat === '' || lines.length === 1) return undefined;
  return {
    ...parseProcessStat(stat),
    name: /\((.*)\)/s.exec(stat)?.[1] ?? '',
    status: new Map(lines.map((line) => [line.slice(0, line.indexOf(':')), line.slice(line.indexOf(':') + 1).trim()])),
    cgroup: cgroupOfProcess(pid),
    hasLogin: !['', noLogin].includes(text('loginuid')),
    limits: text('limits'),
    walls: [...wallLinks.map((name) => linkOf(`/proc/${pid}/${name}`)), ifExists(() => text('attr/current')) ?? ''],
    descriptors: linksOf(pid).flatMap(({ fd, link }) => describe(pid, fd, link) ?? []),
  };
}

let agent: PlainProcess | undefined;

/** Returns the agent's own process. Cached, because its namespaces never change and it has many descriptors. */
export function agentProcess(): PlainProcess {
  agent ??= readPlain(process.pid);
  if (agent === undefined)
    throw new FarmError('process.unknown', 'the agent cannot read its own process', 'mount /proc');
  return agent;
}

function cgroupOfProcess(pid: number): string {
  return /^0::(.*)$/m.exec(readTextOrEmpty(`/proc/${pid}/cgroup`))?.[1] ?? '';
}

/** Returns the process and its living descendants, parents first; nothing if the process has ended. */
export function readTree(pid: number): readonly PlainProcess[] {
  const tree = treeOf(pid).flatMap((each) => readPlain(each) ?? []);
  return tree[0]?.pid === pid && tree[0].state !== 'Z' ? tree.filter(({ state }) => state !== 'Z') : [];
}

/** Returns the pids of a process and of its descendants, parents first. */
export function treeOf(pid: number): readonly number[] {
  return [pid, ...childrenOf(pid).flatMap(treeOf)];
}

export function childrenOf(pid: number): readonly number[] {
  const fields = numbersIn(`/proc/${pid}/task`).flatMap((thread) =>
    readTextOrEmpty(`/proc/${pid}/task/${thread}/children`).split(' '),
  );
  return fields.filter((word) => word.trim() !== '').map(Number);
}

/** Returns the numeric entries of a /proc directory: processes, threads or descriptors. */
export function numbersIn(directory: string): readonly number[] {
  return (ifExists(() => readdirSync(directory)) ?? []).filter((name) => /^\d+$/.test(name)).map(Number);
}

export function linksOf(pid: number): readonly { readonly fd: number; readonly link: string }[] {
  return numbersIn(`/proc/${pid}/fd`).map((fd) => ({ fd, link: linkOf(`/proc/${pid}/fd/${fd}`) }));
}

/** Returns undefined if the descriptor was closed meanwhile. */
export function describe(pid: number, fd: number, link: string): Descriptor | undefined {
  const info = readTextOrEmpty(`/proc/${pid}/fdinfo/${fd}`);
  const field = (name: string): string => new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(info)?.[1] ?? '0';
  if (info === '' || link === '') return undefined;
  return {
    pid,
    fd,
    link,
    flags: Number.parseInt(field('flags'), 8),
    mount: Number(field('mnt_id')),
    inode: field('ino'),
    locks: parseLocks(info),
  };
}

function linkOf(path: string): string {
  return ifExists(() => readlinkSync(path)) ?? '';
}

/** Returns undefined if the process has exited, or the entry is missing or inaccessible. */
function ifExists<Value>(read: () => Value): Value | undefined {
  try {
    return read();
  } catch (error) {
    if (['ENOENT', 'ESRCH', 'EINVAL', 'EACCES', 'EPERM'].includes(systemCode(error) ?? '')) return undefined;
    throw error;
  }
}

/** Returns a process's real uid. */
export function uidOf({ status }: Pick<PlainProcess, 'status'>): number {
  return Number.parseInt(status.get('Uid') ?? '0', 10);
}
