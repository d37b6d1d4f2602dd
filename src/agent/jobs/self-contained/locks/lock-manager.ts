// An NLM v4 server for job root mounts that forwards each request to the file's home node. Home nodes never block, so
// blocking requests are polled. It stores no locks, so an agent restart loses none.

import type { Ipv4 } from '../../../../base/addresses.ts';
import { errorMessage } from '../../../../base/errors.ts';
import type { Log } from '../../../../base/log.ts';
import { KeyedQueue } from '../../../../base/serial-queue.ts';
import type { Link } from '../../../../cluster/link/link.ts';
import { handleBytes, handleOwner } from '../../../../protocols/nfs/handles.ts';
import {
  readCancelArguments,
  readLockArguments,
  readTestArguments,
  readUnlockArguments,
} from '../../../../protocols/nlm/arguments.ts';
import { extentOf, rangeOf } from '../../../../protocols/nlm/byte-ranges.ts';
import {
  type NlmLock,
  type NlmStatus,
  nlmProcedures,
  nlmProgram,
  type TestArguments,
  type TestResult,
} from '../../../../protocols/nlm/nlm.ts';
import { writeStatusResult, writeTestResult } from '../../../../protocols/nlm/results.ts';
import type { Body } from '../../../../protocols/rpc/message.ts';
import { type Program, programOf } from '../../../../protocols/rpc/program.ts';
import { fileLockCall, type LockRequest, stringifyBigInts } from '../../../messages/locks.ts';
import { ownerOf } from '../../../mfs/owners.ts';
import { every } from '../../../ticks.ts';
import { openPendingUnlocks } from './pending-unlocks.ts';

export interface ManagerOptions {
  readonly link: Pick<Link, 'call'>;
  /** A root-only tmpfs directory. */
  readonly directory: string;
  /** This node's boot id. */
  readonly boot: string;
  /** Returns true if a home node was declared lost and its jobs are being killed. */
  readonly isLost: (home: number) => boolean;
  /** Sends the kernel the GRANTED callback for a blocked request. */
  readonly grant: (root: Ipv4, granted: TestArguments) => Promise<void>;
  readonly log: Log;
}

/** Exponential backoff for polling a blocked request. */
const retryDelaysMs = { first: 10, most: 500 } as const;

/** How often pending unlocks are retried. */
const flushIntervalMs = 5000;

const statuses = { granted: 'GRANTED', denied: 'DENIED', stale: 'STALE_FH', failed: 'DENIED_NOLOCKS' } as const;
/** Makes the kernel retry after five seconds. */
const noReplyStatus = 'DENIED_GRACE_PERIOD';

interface Wait {
  timer?: NodeJS.Timeout;
  /** True if the home node's reply was lost. */
  mayBeGranted: boolean;
}

export function lockManager({ link, directory, boot, isLost, grant, log }: ManagerOptions): {
  readonly program: Program;
  readonly close: () => void;
} {
  /** Preserves request order per owner and file. */
  const queue = new KeyedQueue();
  const waits = new Map<string, Wait>();
  const silentHomes = new Set<number>();
  let isClosed = false;
  const pendingUnlocks = openPendingUnlocks(directory);
  const flushUnlocks = (home: number) =>
    pendingUnlocks.flush(home, (request) => link.call(home, fileLockCall.name, request));
  const stopFlushing = every(flushIntervalMs, () => {
    for (const home of pendingUnlocks.homes())
      if (!isLost(home)) flushUnlocks(home).catch((error: unknown) => logNoReply(home, error));
  });
  const ownerKey = (root: Ipv4, { svid, handle }: NlmLock): string => `${root} ${svid} ${handle.toString('hex')}`;
  const waitKey = (root: Ipv4, { lock, exclusive }: TestArguments): string =>
    `${ownerKey(root, lock)} ${lock.offset} ${lock.length} ${exclusive}`;

  async function forwardToHome(
    root: Ipv4,
    act: LockRequest['act'],
    lock: NlmLock,
    exclusive: boolean,
  ): Promise<Omit<TestResult, 'cookie'>> {
    const range = rangeOf(lock);
    if (range === undefined) return { status: 'FBIG' };
    if (lock.handle.length !== handleBytes) return { status: 'STALE_FH' };
    const home = ownerOf(handleOwner(lock.handle)).node;
    const request = stringifyBigInts({
      boot,
      root,
      svid: lock.svid,
      handle: lock.handle.toString('hex'),
      act,
      ...range,
      exclusive,
    } satisfies LockRequest);
    if (isLost(home)) {
      if (act !== 'unlock') return { status: 'STALE_FH' };
      pendingUnlocks.add(home, request);
      return { status: 'GRANTED' }; // a process cannot exit until its locks are released
    }
    try {
      await flushUnlocks(home);
      const { outcome, conflict } = fileLockCall.readReply(await link.call(home, fileLockCall.name, request));
      silentHomes.delete(home);
      return {
        status: statuses[outcome],
        holder: conflict && {
          ...extentOf(conflict),
          exclusive: conflict.exclusive,
          svid: 0,
          ownerHandle: Buffer.alloc(0),
        },
      };
    } catch (error) {
      logNoReply(home, error);
      return { status: noReplyStatus };
    }
  }

  function logNoReply(home: number, error: unknown): void {
    if (!silentHomes.has(home)) log('warn', 'locks.unanswered', { home, reason: errorMessage(error) });
    silentHomes.add(home);
  }

  function endWait(key: string): Wait | undefined {
    const wait = waits.get(key);
    clearTimeout(wait?.timer);
    waits.delete(key);
    return wait;
  }

  /** Handles a blocking lock request, polling while it is denied. */
  async function lockOrWait(root: Ipv4, args: TestArguments, delayMs: number): Promise<NlmStatus> {
    const key = waitKey(root, args);
    endWait(key);
    const { status } = await forwardToHome(root, 'lock', args.lock, args.exclusive);
    if (status !== 'DENIED' && status !== noReplyStatus) return status;
    const wait: Wait = { mayBeGranted: status === noReplyStatus };
    const retry = async (): Promise<void> => {
      // The kernel learns of failures on its own retry.
      if (
        waits.get(key) === wait &&
        (await lockOrWait(root, args, Math.min(delayMs * 2, retryDelaysMs.most))) === 'GRANTED'
      )
        await grant(root, args);
    };
    const failed = (error: unknown) => log('warn', 'root.socket', { reason: errorMessage(error) });
    if (!isClosed) wait.timer = setTimeout(() => queue.run(ownerKey(root, args.lock), retry).catch(failed), delayMs);
    waits.set(key, wait);
    return 'BLOCKED';
  }

  async function replyWith(
    root: Ipv4,
    { cookie, lock }: Omit<TestArguments, 'exclusive'>,
    act: () => Promise<NlmStatus>,
  ): Promise<Body> {
    const status = await queue.run(ownerKey(root, lock), act);
    return { encode: (writer) => writeStatusResult(writer, 4, { cookie, status }) };
  }

  const program = programOf(nlmProgram, 4, nlmProcedures, {
    async TEST({ client }, reader) {
      const { cookie, lock, exclusive } = readTestArguments(reader, 4);
      const result = await forwardToHome(client, 'test', lock, exclusive);
      return { encode: (writer) => writeTestResult(writer, 4, { cookie, ...result }) };
    },
    LOCK({ client }, reader) {
      const args = readLockArguments(reader, 4);
      const once = async () => (await forwardToHome(client, 'lock', args.lock, args.exclusive)).status;
      return replyWith(client, args, args.block ? () => lockOrWait(client, args, retryDelaysMs.first) : once);
    },
    // DENIED makes the kernel unlock, which is needed if the lock may have been granted.
    CANCEL({ client }, reader) {
      const args = readCancelArguments(reader, 4);
      return replyWith(client, args, async () =>
        endWait(waitKey(client, args))?.mayBeGranted === false ? 'GRANTED' : 'DENIED',
      );
    },
    UNLOCK({ client }, reader) {
      const args = readUnlockArguments(reader, 4);
      return replyWith(client, args, async () => (await forwardToHome(client, 'unlock', args.lock, false)).status);
    },
  });
  return {
    program,
    close() {
      isClosed = true;
      stopFlushing();
      for (const key of [...waits.keys()]) endWait(key);
    },
  };
}
