// Serves other nodes' lock requests for this home node's files, and releases the locks of lost or rebooted nodes.
import { errorMessage } from '../../../../base/errors.ts';
import { callNode, serveCall } from '../../../../cluster/link/link.ts';
import { bootCall, fileLockCall, lockHandoverCall, stringifyBigInts } from '../../../messages/locks.ts';
import { runPeriodically, type ThisNode } from '../../node/this-node.ts';
import type { HomeLocks } from './home-locks.ts';

export const locksDirectory = '/run/farm-agent/locks';

/** Below the ten seconds after which a lost node's job is restored. */
const holderCheckIntervalMs = 5000;

export interface LockServiceOptions {
  readonly locks: HomeLocks;
  /** This node's boot id. */
  readonly boot: string;
  /** Returns true if a node last seen at `heardAt` counts as lost. */
  readonly isGone: (node: number, heardAt: number) => boolean;
}

export function serveLocks(
  node: Pick<ThisNode, 'self' | 'link' | 'now' | 'every' | 'log'>,
  { locks, boot, isGone }: LockServiceOptions,
): void {
  const { self, link, now, log } = node;
  const startedAt = now();
  const lastSeen = new Map<number, number>();
  const checking = new Set<number>();

  serveCall(link, bootCall, () => ({ boot }));
  link.answer(fileLockCall.name, async (from, body) => {
    lastSeen.set(from, now());
    return stringifyBigInts(await locks.act({ ...fileLockCall.readRequest(body), node: from }));
  });
  serveCall(link, lockHandoverCall, (from, passing) =>
    locks.pass(from, { ...passing, own: from === self ? passing.own : [] }),
  );

  async function checkNode(id: number): Promise<void> {
    const known = new Set(locks.holders().flatMap((each) => (each.node === id ? [each.boot] : [])));
    if (!isGone(id, lastSeen.get(id) ?? startedAt)) {
      known.delete((await callNode(link, id, bootCall, {})).boot);
      lastSeen.set(id, now());
    }
    if (known.size === 0) return;
    await locks.free((each) => each.node === id && known.has(each.boot));
    log('warn', 'locks.freed', { node: id });
  }

  // Checks run concurrently, so a silent node does not delay the others.
  const round = async (): Promise<void> => {
    for (const id of new Set(locks.holders().map((each) => each.node))) {
      if (checking.has(id)) continue;
      checking.add(id);
      checkNode(id)
        .catch((error: unknown) =>
          log('debug', 'job.unasked', { node: id, name: bootCall.name, reason: errorMessage(error) }),
        )
        .finally(() => checking.delete(id));
    }
  };
  runPeriodically(node, holderCheckIntervalMs, round, (reason) => log('error', 'locks.failed', { reason }));
}
