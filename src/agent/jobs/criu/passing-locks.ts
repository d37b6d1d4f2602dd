// Prepares the locks of a frozen job for its next copy, which criu restores while this copy still holds them.

import { FarmError } from '../../../base/errors.ts';
import type { Passing } from '../../../cluster/messages/locks.ts';
import { ownAddress } from '../locks/private-network.ts';
import type { HeldLock } from './file-locks.ts';

/** Tells a job's home that the job's next copy may take its locks. */
export type PassLocks = (home: number, passing: Passing) => Promise<void>;

/**
 * Returns the address of the root on which the job has to be restored; undefined if any root will do. Throws `FarmError` `job.immovable`, and the errors of
 * `pass`.
 */
export async function passLocks(locks: readonly HeldLock[], pass: (passing: Passing) => Promise<void>): Promise<string | undefined> {
  const bound = locks.find(({ isBound }) => isBound);
  if (bound !== undefined)
    throw new FarmError(
      'job.immovable',
      `it holds a lock on ${bound.path}, which cannot be handed over to another node`,
      'it moves when it has let the lock go',
    );
  const exclusive = locks.filter((lock) => lock.exclusive);
  const kept = exclusive.flatMap(({ root, file, start }) => (root === undefined ? [] : [{ root, file, start }]));
  const own = exclusive.flatMap(({ root, pid, fd }) => (root === undefined ? [{ pid, fd }] : []));
  if (kept.length + own.length === 0) return undefined;
  const heir = ownAddress();
  await pass({ heir, kept, own });
  return heir;
}
