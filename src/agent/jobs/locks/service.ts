// Answers other nodes' questions about locks on the files of this home, and frees the locks of nodes that were lost or have booted anew.

import { readFileSync } from 'node:fs';
import { sentence } from '../../../base/errors.ts';
import { answer, ask } from '../../../cluster/link/link.ts';
import { bootCall, fileLockCall, passCall, withDigits } from '../../../cluster/messages/locks.ts';
import { rounds, type ThisNode } from '../job/this-node.ts';
import type { KeptLocks } from './kept-locks.ts';

/** The directory for all that locking keeps on a node. */
export const locksDirectory = '/run/farm-agent/locks';

/** Returns a text that tells this boot of the node from all others. */
export function bootId(): string {
  return readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim();
}

/** Pause between two looks at the nodes that have locks here, in milliseconds. A job is restored from its checkpoint ten seconds after its node was lost. */
const lookEvery = 5000;

export interface LockServiceOptions {
  readonly locks: KeptLocks;
  /** Tells this boot of the node from others. */
  readonly boot: string;
  /** Returns true if a node is given up that was last heard at that time. */
  readonly isGone: (node: number, heardAt: number) => boolean;
}

export function serveLocks(node: Pick<ThisNode, 'self' | 'link' | 'now' | 'after' | 'log'>, { locks, boot, isGone }: LockServiceOptions): void {
  const { self, link, now, log } = node;
  const began = now();
  const heard = new Map<number, number>();
  const asking = new Set<number>();

  answer(link, bootCall, () => ({ boot }));
  link.answer(fileLockCall.name, async (from, body) => {
    heard.set(from, now());
    return withDigits(await locks.act({ ...fileLockCall.question(body), node: from }));
  });
  answer(link, passCall, (from, passing) => locks.pass(from, { ...passing, own: from === self ? passing.own : [] }));

  async function lookAt(id: number): Promise<void> {
    const known = new Set(locks.holders().flatMap((each) => (each.node === id ? [each.boot] : [])));
    if (!isGone(id, heard.get(id) ?? began)) {
      known.delete((await ask(link, id, bootCall, {})).boot);
      heard.set(id, now());
    }
    if (known.size === 0) return;
    await locks.free((each) => each.node === id && known.has(each.boot));
    log('warn', 'locks.freed', { node: id });
  }

  // A node that is silent does not delay the looks at the others.
  const round = async (): Promise<void> => {
    for (const id of new Set(locks.holders().map((each) => each.node))) {
      if (asking.has(id)) continue;
      asking.add(id);
      lookAt(id)
        .catch((error: unknown) => log('debug', 'job.unasked', { node: id, name: bootCall.name, reason: sentence(error) }))
        .finally(() => asking.delete(id));
    }
  };
  rounds(node, lookEvery, round, (reason) => log('error', 'locks.failed', { reason }));
}
