// The network namespace in which the roots of jobs are mounted, and the agent's sockets in it.
// The kernel asks port 111 of an NFS server for its lock manager, and on the node's own network that port is rpcbind's. network_namespaces(7)

import { spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { Socket as Datagrams } from 'node:dgram';
import { once } from 'node:events';
import { existsSync, statfsSync, writeFileSync } from 'node:fs';
import { Server, type Socket } from 'node:net';
import { type Ipv4, ipv4, ipv4FromNumber, ipv4Number } from '../../../base/addresses.ts';
import { FarmError } from '../../../base/errors.ts';
import { perlProgram } from '../../../base/perl.ts';
import { run } from '../../../base/processes.ts';
import rootMount from '../../../helpers/job-root-mount.pl' with { type: 'text' };
import rootSockets from '../../../helpers/job-root-sockets.pl' with { type: 'text' };
import { portmapPort } from '../../../rpc/portmap/mappings.ts';

/** The address of the roots that all jobs of a home share. It is the first of 127.128.0.0/9, all of which lead to the agent. */
export const sharedAddress = ipv4('127.128.0.1');

export function ownAddress(): Ipv4 {
  return ipv4FromNumber(ipv4Number(sharedAddress) + randomInt(1, 2 ** 23 - 2));
}

/** Returns the address in the options of an NFS mount if that mount is a root whose locks the home keeps. */
export function rootAddressIn(options: string): string | undefined {
  return /(?:^|,)addr=(127\.(?:12[89]|1[3-9]\d|2\d\d)\.\d+\.\d+)/.exec(options)?.[1];
}

/** Type of the file system of namespaces: statfs(2). */
const namespaces = 0x6e73_6673;
/** Longest run of each program, in milliseconds. A mount waits for the home's first answer. */
const patience = 30_000;

export interface Sockets {
  /** Listens on port 111 of all addresses. */
  readonly listener: Server;
  readonly datagrams: Datagrams;
}

/** Returns true if an agent of this boot has made the namespace whose file is `network`. */
export function hasNetwork(network: string): boolean {
  return existsSync(network) && statfsSync(network).type === namespaces;
}

/** Opens the sockets. Makes the namespace if necessary, which outlives the agent. Throws `FarmError` `root.network`. */
export async function openSockets(network: string, accept: (connection: Socket) => void): Promise<Sockets> {
  const isMade = hasNetwork(network);
  if (!isMade) writeFileSync(network, '');
  const words = [`--net=${network}`, 'perl', '-e', perlProgram(rootSockets), '--', String(portmapPort)];
  const child = spawn(isMade ? 'nsenter' : 'unshare', words, { stdio: ['ignore', 'ignore', 'pipe', 'ipc'], timeout: patience });
  const handles: unknown[] = [];
  let said = '';
  // The listener accepts from the moment of its arrival, and after a restart of the agent the kernel is calling already.
  child.on('message', (_, handle) => handles.push(handle instanceof Server ? handle.on('connection', accept) : handle));
  child.stderr?.on('data', (chunk: Buffer) => {
    said += chunk;
  });
  await once(child, 'close');
  const [listener, datagrams] = [handles.find((each) => each instanceof Server), handles.find((each) => each instanceof Datagrams)];
  if (listener !== undefined && datagrams !== undefined) return { listener, datagrams };
  for (const each of [listener, datagrams]) each?.close();
  throw new FarmError(
    'root.network',
    `the network for the roots of jobs cannot be made: ${said.trim()}`,
    'it needs root, and a kernel with network namespaces',
  );
}

/** Mounts `path` of the agent, which has opened its sockets, at the directory `at`. Throws `FarmError` `program.failed`. */
export async function mountIn(network: string, at: string, address: string, path: string, options: string): Promise<void> {
  const all = `${options},addr=${address},port=${portmapPort},mountport=${portmapPort}`;
  await run('nsenter', [`--net=${network}`, 'perl', '-e', perlProgram(rootMount), '--', at, `${address}:${path}`, all], {
    signal: AbortSignal.timeout(patience),
  });
}
