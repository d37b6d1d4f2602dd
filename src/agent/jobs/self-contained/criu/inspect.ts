// Collects the /proc data for blockers.ts, skipping processes that exit meanwhile. Reads are synchronous, at a tenth of
// the cost, except for `maps`, which can block while the process waits for a server.

import { readFileSync, readlinkSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { ignoreGone, systemCode } from '../../../../base/errors.ts';
import { run } from '../../../../base/processes.ts';
import type { MigrationBlocker } from '../../../messages/jobs.ts';
import { linksOf } from '../../proc/descriptors.ts';
import { parseProcessStat } from '../../proc/processes.ts';
import { findMigrationBlockers, type JobFacts, type ProcessFacts, type SocketFacts, socketInode } from './blockers.ts';
import { type HeldLock, locksOfProcess } from './file-locks.ts';
import type { JobResources } from './job-record.ts';
import { parseInetSockets, parseInodes, parseUnixSockets } from './sockets.ts';

/** Namespaces that are compared. A job shares `net` and `user` with its node. */
const namespaceNames = ['cgroup', 'ipc', 'mnt', 'net', 'pid', 'time', 'user', 'uts'] as const;

/** Returns a job's migration blockers. */
export async function inspectJob(body: JobResources, isAtHome: boolean): Promise<readonly MigrationBlocker[]> {
  const pids = body.cgroup.pids().filter((pid) => pid !== body.pid);
  return findMigrationBlockers(await readJobFacts(pids, body.pid, isAtHome));
}

/** `init`: a process with the namespaces that the others should have. */
export async function readJobFacts(pids: readonly number[], init: number, isAtHome: boolean): Promise<JobFacts> {
  const processes = (await Promise.all(pids.map((pid) => processFacts(pid, isAtHome).catch(ignoreExited)))).filter(
    (facts) => facts !== undefined,
  );
  const hasSockets = processes.some(({ files }) => files.some(({ path }) => socketInode(path) !== undefined));
  return {
    processes,
    sockets: hasSockets ? await socketsOf(init) : new Map(),
    namespaces: namespacesOf(init),
  };
}

async function processFacts(pid: number, isAtHome: boolean): Promise<ProcessFacts> {
  const [stat = '', status = '', limits = ''] = ['stat', 'status', 'limits'].map((name) =>
    readFileSync(`/proc/${pid}/${name}`, 'utf8'),
  );
  const files = linksOf(pid);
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

/** Returns the unique paths in proc_pid_maps(5). */
export function mappedFiles(maps: string): readonly string[] {
  return [...new Set(maps.matchAll(/^\S+ \S+ \S+ \S+ \d+ +(\/.*)$/gm).map(([, path = '']) => path))];
}

/** Returns the locks that must be visible on the home node. */
export async function locksOf(pids: readonly number[], isAtHome: boolean): Promise<readonly HeldLock[]> {
  const each = async (pid: number) => locksOfProcess(pid, linksOf(pid), isAtHome);
  return (await Promise.all(pids.map((pid) => each(pid).catch(ignoreExited)))).flatMap((locks) => locks ?? []);
}

function namespacesOf(pid: number): readonly string[] {
  return namespaceNames.flatMap((name) => ifExists(() => readlinkSync(`/proc/${pid}/ns/${name}`)) ?? []);
}

async function socketsOf(pid: number): Promise<ReadonlyMap<string, SocketFacts>> {
  const inet = (['tcp', 'udp', 'raw'] as const).flatMap((kind) =>
    [`${kind}`, `${kind}6`].map(async (file) => parseInetSockets(await readNetTable(pid, file), kind)),
  );
  const others = [
    readNetTable(pid, 'packet').then((text) => parseInodes(text, 'packet', 8)),
    readNetTable(pid, 'netlink').then((text) => parseInodes(text, 'netlink', 9)),
    // /proc/net/unix does not list peers.
    run('ss', ['-xanH']).then((text) => parseUnixSockets(text.toString())),
  ];
  return new Map((await Promise.all([...inet, ...others])).flatMap((each) => [...each]));
}

/** Returns '' if the kernel lacks the protocol. */
async function readNetTable(pid: number, name: string): Promise<string> {
  return (await readFile(`/proc/${pid}/net/${name}`, 'utf8').catch(ignoreExited)) ?? '';
}

function ifExists<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    return ignoreExited(error);
  }
}

/** Some files of an exiting process return EINVAL. */
function ignoreExited(error: unknown): undefined {
  return systemCode(error) === 'EINVAL' ? undefined : ignoreGone(error);
}
