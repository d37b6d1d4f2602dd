// A network namespace for mounts of the agent's exports, and its sockets there. The kernel finds an NFS server's lock
// manager through port 111, which rpcbind occupies in the host namespace. See network_namespaces(7).

import { spawn } from 'node:child_process';
import { Socket as Datagrams } from 'node:dgram';
import { once } from 'node:events';
import { existsSync, statfsSync, writeFileSync } from 'node:fs';
import { Server, type Socket } from 'node:net';
import { FarmError } from '../../../base/errors.ts';
import { perlProgram } from '../../../base/perl/perl.ts';
import { run } from '../../../base/processes.ts';
import { portmapPort } from '../../../protocols/rpc/portmap/mappings.ts';
import mountProgram from './mount.pl' with { type: 'text' };
import socketsProgram from './sockets.pl' with { type: 'text' };

/** See statfs(2). */
const nsfsMagic = 0x6e73_6673;
/** A mount waits for the home node's first reply. */
const helperTimeoutMs = 30_000;

export interface Sockets {
  /** Listens on port 111 of all addresses. */
  readonly listener: Server;
  readonly datagrams: Datagrams;
}

/** Returns true if a namespace is bound at the file `network`. */
export function hasNetwork(network: string): boolean {
  return existsSync(network) && statfsSync(network).type === nsfsMagic;
}

/** Creates the namespace if necessary; it outlives the agent. Throws `FarmError` `root.network`. */
export async function openSockets(
  network: string,
  accept: (connection: Socket) => void,
  timeoutMs = helperTimeoutMs,
): Promise<Sockets> {
  const exists = hasNetwork(network);
  if (!exists) writeFileSync(network, '');
  const args = [`--net=${network}`, 'perl', '-e', perlProgram(socketsProgram), '--', String(portmapPort)];
  const child = spawn(exists ? 'nsenter' : 'unshare', args, {
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    timeout: timeoutMs,
  });
  const handles: unknown[] = [];
  let stderr = '';
  // Attach the handler at once: after an agent restart the kernel is already connecting.
  child.on('message', (_, handle) => handles.push(handle instanceof Server ? handle.on('connection', accept) : handle));
  child.stderr?.on('data', (chunk: Buffer) => {
    stderr += chunk;
  });
  await once(child, 'close');
  const listener = handles.find((each) => each instanceof Server);
  const datagrams = handles.find((each) => each instanceof Datagrams);
  if (listener !== undefined && datagrams !== undefined) return { listener, datagrams };
  for (const each of [listener, datagrams]) each?.close();
  if (child.killed) {
    throw new FarmError(
      'root.network',
      `the network namespace for the agent's mounts was not ready within ${timeoutMs / 1000} s`,
      'the node may be overloaded, so try again',
    );
  }
  const reason = stderr.trim() || `its helper ended with ${child.exitCode ?? child.signalCode}`;
  throw new FarmError(
    'root.network',
    `the network namespace for the agent's mounts cannot be created: ${reason}`,
    'it needs root, Perl, and a kernel with network namespaces',
  );
}

/** Mounts the agent's export `path` on `at`. The sockets must be open. Throws `FarmError` `program.failed`. */
export async function mountIn(
  network: string,
  at: string,
  address: string,
  path: string,
  options: string,
): Promise<void> {
  const all = `${options},addr=${address},port=${portmapPort},mountport=${portmapPort}`;
  await run(
    'nsenter',
    [`--net=${network}`, 'perl', '-e', perlProgram(mountProgram), '--', at, `${address}:${path}`, all],
    {
      signal: AbortSignal.timeout(helperTimeoutMs),
    },
  );
}
