// Answers the kernel's calls about locks in the roots of jobs (NLM version 4), by asking each file's home.
// A home never waits for a lock, so this side asks again for a process that waits. It knows no locks itself: the next agent goes on without a loss.

import type { Ipv4 } from '../../../base/addresses.ts';
import { sentence } from '../../../base/errors.ts';
import type { Log } from '../../../base/log.ts';
import type { Link } from '../../../cluster/link/link.ts';
import { fileLockCall, type LockRequest, withDigits } from '../../../cluster/messages/locks.ts';
import { handleBytes, ownerIn } from '../../../nfs/handles.ts';
import { readCancelArguments, readLockArguments, readTestArguments, readUnlockArguments } from '../../../nlm/arguments.ts';
import { extentOf, rangeOf } from '../../../nlm/byte-ranges.ts';
import { type NlmStatus, nlmProcedures, nlmProgram, type TestArguments, type TestResult, type WantedLock } from '../../../nlm/nlm.ts';
import { writeStatusResult, writeTestResult } from '../../../nlm/results.ts';
import type { Body } from '../../../rpc/message.ts';
import { type Program, programOf } from '../../../rpc/program.ts';
import { ownerOf } from '../../mfs/owners.ts';
import { owedUnlocks } from './owed-unlocks.ts';
import { queues } from './queues.ts';

export interface ManagerOptions {
  readonly link: Pick<Link, 'call'>;
  /** A directory on a tmpfs, for root only. */
  readonly directory: string;
  /** Tells this boot of the node from others. */
  readonly boot: string;
  /** Returns true if a home is given up, and its jobs are being ended. */
  readonly isLost: (home: number) => boolean;
  /** Tells the kernel that a process which waits has its lock. */
  readonly grant: (root: Ipv4, granted: TestArguments) => Promise<void>;
  readonly log: Log;
}

/** Pause before the home is asked again for a process that waits, in milliseconds; doubled each time. */
const pauses = { first: 10, most: 500 } as const;

/** Pause between two looks for homes that are back and are owed unlocks, in milliseconds. */
const settleEvery = 5000;

const statuses = { granted: 'GRANTED', denied: 'DENIED', stale: 'STALE_FH', failed: 'DENIED_NOLOCKS' } as const;
/** The status for a home that does not answer: the kernel waits five seconds, and calls again. */
const silent = 'DENIED_GRACE_PERIOD';

interface Wait {
  timer?: NodeJS.Timeout;
  /** True if the home may have granted the lock, and its answer was lost. */
  isDoubtful: boolean;
}

export function lockManager({ link, directory, boot, isLost, grant, log }: ManagerOptions): { readonly program: Program; readonly close: () => void } {
  /** The calls of one owner about one file reach the home in their order. */
  const inOrder = queues();
  const waits = new Map<string, Wait>();
  const silentHomes = new Set<number>();
  let isClosed = false;
  const owed = owedUnlocks(directory);
  const settle = (home: number) => owed.settle(home, (question) => link.call(home, fileLockCall.name, question));
  const settling = setInterval(() => {
    for (const home of owed.homes()) if (!isLost(home)) settle(home).catch((error: unknown) => noteSilence(home, error));
  }, settleEvery).unref();
  const ownerKey = (root: Ipv4, { svid, handle }: WantedLock): string => `${root} ${svid} ${handle.toString('hex')}`;
  const waitKey = (root: Ipv4, { lock, exclusive }: TestArguments): string => `${ownerKey(root, lock)} ${lock.offset} ${lock.length} ${exclusive}`;

  async function askHome(root: Ipv4, act: LockRequest['act'], lock: WantedLock, exclusive: boolean): Promise<Omit<TestResult, 'cookie'>> {
    const range = rangeOf(lock);
    if (range === undefined) return { status: 'FBIG' };
    if (lock.handle.length !== handleBytes) return { status: 'STALE_FH' };
    const home = ownerOf(ownerIn(lock.handle)).node;
    const question = withDigits({ boot, root, svid: lock.svid, handle: lock.handle.toString('hex'), act, ...range, exclusive } satisfies LockRequest);
    if (isLost(home)) {
      if (act !== 'unlock') return { status: 'STALE_FH' };
      owed.add(home, question);
      return { status: 'GRANTED' }; // a process cannot end before it has freed its locks
    }
    try {
      await settle(home);
      const { outcome, conflict } = fileLockCall.answer(await link.call(home, fileLockCall.name, question));
      silentHomes.delete(home);
      return { status: statuses[outcome], holder: conflict && { ...extentOf(conflict), exclusive: conflict.exclusive, svid: 0, ownerHandle: Buffer.alloc(0) } };
    } catch (error) {
      noteSilence(home, error);
      return { status: silent };
    }
  }

  function noteSilence(home: number, error: unknown): void {
    if (!silentHomes.has(home)) log('warn', 'locks.unanswered', { home, reason: sentence(error) });
    silentHomes.add(home);
  }

  function endWait(key: string): Wait | undefined {
    const wait = waits.get(key);
    clearTimeout(wait?.timer);
    waits.delete(key);
    return wait;
  }

  /** Asks for the lock of a process that would wait for it, and goes on asking as long as the answer is BLOCKED. */
  async function lockOrWait(root: Ipv4, args: TestArguments, pause: number): Promise<NlmStatus> {
    const key = waitKey(root, args);
    endWait(key);
    const { status } = await askHome(root, 'lock', args.lock, args.exclusive);
    if (status !== 'DENIED' && status !== silent) return status;
    const wait: Wait = { isDoubtful: status === silent };
    const again = async (): Promise<void> => {
      // The kernel hears of a failure when it calls again by itself.
      if (waits.get(key) === wait && (await lockOrWait(root, args, Math.min(pause * 2, pauses.most))) === 'GRANTED') await grant(root, args);
    };
    const failed = (error: unknown) => log('warn', 'root.socket', { reason: sentence(error) });
    if (!isClosed) wait.timer = setTimeout(() => inOrder(ownerKey(root, args.lock), again).catch(failed), pause);
    waits.set(key, wait);
    return 'BLOCKED';
  }

  async function answered(root: Ipv4, { cookie, lock }: Omit<TestArguments, 'exclusive'>, act: () => Promise<NlmStatus>): Promise<Body> {
    const status = await inOrder(ownerKey(root, lock), act);
    return { encode: (writer) => writeStatusResult(writer, 4, { cookie, status }) };
  }

  const program = programOf(nlmProgram, 4, nlmProcedures, {
    async TEST({ client }, reader) {
      const { cookie, lock, exclusive } = readTestArguments(reader, 4);
      const result = await askHome(client, 'test', lock, exclusive);
      return { encode: (writer) => writeTestResult(writer, 4, { cookie, ...result }) };
    },
    LOCK({ client }, reader) {
      const args = readLockArguments(reader, 4);
      const once = async () => (await askHome(client, 'lock', args.lock, args.exclusive)).status;
      return answered(client, args, args.block ? () => lockOrWait(client, args, pauses.first) : once);
    },
    // After DENIED the kernel unlocks, which is right if the home may have granted the lock.
    CANCEL({ client }, reader) {
      const args = readCancelArguments(reader, 4);
      return answered(client, args, async () => (endWait(waitKey(client, args))?.isDoubtful === false ? 'GRANTED' : 'DENIED'));
    },
    UNLOCK({ client }, reader) {
      const args = readUnlockArguments(reader, 4);
      return answered(client, args, async () => (await askHome(client, 'unlock', args.lock, false)).status);
    },
  });
  return {
    program,
    close() {
      isClosed = true;
      clearInterval(settling);
      for (const key of [...waits.keys()]) endWait(key);
    },
  };
}
