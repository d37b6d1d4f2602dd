// The keeper, a process that holds the locks of jobs that are away from this home, and the agent's connection to it.
// Node.js cannot lock files, and the locks have to outlive the agent. flock(2), fcntl(2) on open file description locks, pidfd_getfd(2).

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { FarmError, systemCode } from '../../../base/errors.ts';
import { perlProgram } from '../../../base/perl.ts';
import lockKeeper from '../../../helpers/lock-keeper.pl' with { type: 'text' };

export type Kind = 'shared' | 'exclusive' | 'none';

/**
 * The orders of the keeper; each but `list` names an open file. `open` takes the file's identity, `DEVICE:INODE`, and its path in hex. `borrow` takes a
 * descriptor of a process, with the flock that is on it. `whole` is flock(2), `range` and `test` are fcntl(2), with offset and length.
 */
export type Order =
  | readonly ['list']
  | readonly ['close', string]
  | readonly ['open', string, string, string, 'whole' | 'part']
  | readonly ['borrow', string, string, number, number]
  | readonly ['whole', string, Kind]
  | readonly ['range' | 'test', string, Kind, bigint, bigint];

export interface Keeper {
  readonly isConnected: boolean;
  /** Returns the words of the answer; one order at a time. Throws `FarmError` `locks.keeper`, and it is unknown whether the order was carried out. */
  order(...order: Order): Promise<readonly string[]>;
  close(): void;
}

/** Connects to the keeper at the socket `place`, and starts one in `cgroup` if there is none. Throws `FarmError` `locks.keeper` and system errors. */
export async function reachKeeper(place: string, cgroup: string): Promise<Keeper> {
  const socket = await connected(place).catch(async (error: unknown) => {
    if (!['ENOENT', 'ECONNREFUSED'].includes(systemCode(error) ?? '')) throw error;
    await startKeeper(place, cgroup);
    return connected(place);
  });
  const reader = createInterface({ input: socket }).on('error', () => {}); // the order that waits gets the error
  const lines = reader[Symbol.asyncIterator]();
  socket.on('error', () => {}).on('close', () => reader.close());
  return {
    get isConnected() {
      return socket.writable;
    },
    async order(...order) {
      socket.write(`${order.join(' ')}\n`);
      const line = await lines.next();
      if (line.done === true) throw new FarmError('locks.keeper', 'the process that holds the locks of jobs has ended');
      return line.value.split(' ');
    },
    close: () => void socket.destroy(),
  };
}

async function connected(place: string): Promise<Socket> {
  const socket = connect(place);
  await once(socket, 'connect');
  return socket;
}

async function startKeeper(place: string, cgroup: string): Promise<void> {
  const child = spawn('perl', ['-e', perlProgram(lockKeeper), '--', place, cgroup, String(constants.O_NOFOLLOW)], {
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: true,
    cwd: '/',
  });
  const [said] = await Promise.race([once(child.stdout, 'data'), once(child.stderr, 'data'), once(child, 'close')]);
  child.stdout.destroy();
  child.stderr.destroy();
  child.unref();
  if (String(said) !== '\n') throw new FarmError('locks.keeper', `the process that holds the locks of jobs cannot be started: ${String(said).trim()}`);
}
