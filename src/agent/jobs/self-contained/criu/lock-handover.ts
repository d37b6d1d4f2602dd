// Prepares the transfer of a frozen job's locks, which it still holds while CRIU restores the new copy.

import { FarmError } from '../../../../base/errors.ts';
import type { LockHandover } from '../../../messages/locks.ts';
import { randomRootAddress } from '../locks/root-addresses.ts';
import type { HeldLock } from './file-locks.ts';

/** Asks the home node to grant the job's locks to its next copy. */
export type PassLocks = (home: number, passing: LockHandover) => Promise<void>;

/**
 * Returns the address of the root on which the job has to be restored; undefined if any root will do. Throws
 * `FarmError` `job.immovable`, and the errors of `pass`.
 */
export async function passLocks(
  locks: readonly HeldLock[],
  pass: (passing: LockHandover) => Promise<void>,
): Promise<string | undefined> {
  const bound = locks.find(({ isBound }) => isBound);
  if (bound !== undefined)
    throw new FarmError(
      'job.immovable',
      `it holds a lock on ${bound.path}, which cannot be handed over to another node`,
      'it can migrate once it releases the lock',
    );
  const exclusive = locks.filter((lock) => lock.exclusive);
  const kept = exclusive.flatMap(({ root, file, start }) => (root === undefined ? [] : [{ root, file, start }]));
  const own = exclusive.flatMap(({ root, pid, fd }) => (root === undefined ? [{ pid, fd }] : []));
  if (kept.length + own.length === 0) return undefined;
  const successor = randomRootAddress();
  await pass({ heir: successor, kept, own });
  return successor;
}
