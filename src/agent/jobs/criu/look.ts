// Reads the facts in /proc from which obstacles.ts judges whether a job can move.
// A process that ends meanwhile is left out. Files that the kernel answers by itself are read synchronously, at a tenth of the cost. `maps` is not: reading it
// can wait for a process that itself waits for a server.

import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { ifGone, systemCode } from '../../../base/errors.ts';
import { run } from '../../../base/processes.ts';
import type { Obstacle } from '../../../cluster/messages/jobs.ts';
import { type HeldLock, locksOfProcess } from './file-locks.ts';
import type { Body } from './job-record.ts';
import { obstaclesOf, type ProcessFacts, type SocketFacts, socketInode } from './obstacles.ts';
import { parseProcessStat } from './processes.ts';
import { parseInetSockets, parseInodes, parseUnixSockets } from './sockets.ts';

/** Namespaces that are compared. A job shares `net` and `user` with its node. */
const namespaceNames = ['cgroup', 'ipc', 'mnt', 'net', 'pid', 'time', 'user', 'uts'] as const;

/** Returns the reasons for which a job cannot move. */
export async function lookAt(body: Body, isAtHome: boolean): Promise<readonly Obstacle[]> {
  const pids = body.cgroup.pids().filter((pid) => pid !== body.pid);
  const processes = (await Promise.all(pids.map((pid) => processFacts(pid, isAtHome).catch(ifEnded)))).filter((facts) => facts !== undefined);
  const hasSockets = processes.some(({ files }) => files.some(({ path }) => socketInode(path) !== undefined));
  return obstaclesOf({ processes, sockets: hasSockets ? await socketsOf(body.pid) : new Map(), namespaces: namespacesOf(body.pid) });
}

async function processFacts(pid: number, isAtHome: boolean): Promise<ProcessFacts> {
  const [stat = '', status = '', limits = ''] = ['stat', 'status', 'limits'].map((name) => readFileSync(`/proc/${pid}/${name}`, 'utf8'));
  const files = descriptorsOf(pid);
  const locks = await locksOfProcess(pid, files, isAtHome);
  const lockLimit = /^Max locked memory +(\S+)/m.exec(limits)?.[1];
  return {
    pid,
    name: /\((.*)\)/s.exec(stat)?.[1] ?? '',
    policy: parseProcessStat(stat).policy,
    locked: Number(/^VmLck:\s+(\d+)/m.exec(status)?.[1] ?? 0) * 1024,
    lockLimit: lockLimit === undefined || lockLimit === 'unlimited' ? undefined : Number(lockLimit),
    tracer: Number(/^TracerPid:\s+(\d+)/m.exec(status)?.[1] ?? 0),
    files: files.map(({ fd, path }) => ({ path, isBound: locks.some((lock) => lock.fd === fd && lock.isBound) })),
    maps: mappedFiles(await readFile(`/proc/${pid}/maps`, 'utf8')),
    namespaces: namespacesOf(pid),
  };
}

/** Returns the paths in proc_pid_maps(5), each once. */
export function mappedFiles(maps: string): readonly string[] {
  return [...new Set([...maps.matchAll(/^\S+ \S+ \S+ \S+ \d+ +(\/.*)$/gm)].map(([, path = '']) => path))];
}

function descriptorsOf(pid: number): readonly { readonly fd: number; readonly path: string }[] {
  return readdirSync(`/proc/${pid}/fd`).flatMap((fd) => ifThere(() => ({ fd: Number(fd), path: readlinkSync(`/proc/${pid}/fd/${fd}`) })) ?? []);
}

/** Returns the locks of processes that programs of their home have to see. */
export async function locksOf(pids: readonly number[], isAtHome: boolean): Promise<readonly HeldLock[]> {
  const each = async (pid: number) => locksOfProcess(pid, descriptorsOf(pid), isAtHome);
  return (await Promise.all(pids.map((pid) => each(pid).catch(ifEnded)))).flatMap((locks) => locks ?? []);
}

function namespacesOf(pid: number): readonly string[] {
  return namespaceNames.flatMap((name) => ifThere(() => readlinkSync(`/proc/${pid}/ns/${name}`)) ?? []);
}

async function socketsOf(pid: number): Promise<ReadonlyMap<string, SocketFacts>> {
  const inet = (['tcp', 'udp', 'raw'] as const).flatMap((kind) => [`${kind}`, `${kind}6`].map(async (file) => parseInetSockets(await table(pid, file), kind)));
  const others = [
    table(pid, 'packet').then((text) => parseInodes(text, 'packet', 8)),
    table(pid, 'netlink').then((text) => parseInodes(text, 'netlink', 9)),
    // The kernel's own table does not name the socket at the other end.
    run('ss', ['-xanH']).then((text) => parseUnixSockets(text.toString())),
  ];
  return new Map((await Promise.all([...inet, ...others])).flatMap((each) => [...each]));
}

/** Returns an empty text if the kernel does not have the protocol. */
async function table(pid: number, name: string): Promise<string> {
  return (await readFile(`/proc/${pid}/net/${name}`, 'utf8').catch(ifEnded)) ?? '';
}

function ifThere<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    return ifEnded(error);
  }
}

/** Some files of a process that is ending say EINVAL. */
function ifEnded(error: unknown): undefined {
  return systemCode(error) === 'EINVAL' ? undefined : ifGone(error);
}
