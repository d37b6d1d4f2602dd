// Asks another node to await a process, and tells the refusals that last from those that pass.
import { randomBytes } from 'node:crypto';
import { errorMessage, FarmError } from '../../../base/errors.ts';
import { callNode } from '../../../cluster/link/link.ts';
import {
  cancelCall,
  deputyKeyBytes,
  type HostReply,
  type HostRequest,
  hostCall,
  probeCall,
} from '../../messages/adoption.ts';
import type { ThisNode } from '../node/this-node.ts';
import type { UnfitNodes } from './unfit-nodes.ts';

/** The other node waits for 30 s (deputy/guest/guest.c). */
const validMs = 20_000;

type Wish = Pick<HostRequest, 'offer' | 'identity' | 'neededFeatures'>;

export interface Reservation extends HostReply, Wish {
  readonly to: number;
  readonly key: string;
  readonly validUntil: number;
}

/** Returns true if a move has failed because of the other node's answer, or for lack of one. */
export function isRefusal(error: unknown): boolean {
  return error instanceof FarmError && /^(?:migrate|link)\./.test(error.code);
}

/** Throws the node's refusal, and adds the node to `unfit` if it would refuse again. */
export async function reserve(node: ThisNode, to: number, wish: Wish, unfit: UnfitNodes): Promise<Reservation> {
  await node.trust.requireUser(node.self, wish.identity.uid);
  const key = randomBytes(deputyKeyBytes).toString('hex');
  const requirements = {
    homeFeatures: node.versions.features,
    neededFeatures: wish.neededFeatures,
    avoidedCpus: wish.offer.reason === 'asked' ? [] : unfit.avoidedCpus(node),
  };
  try {
    const reply = await callNode(node.link, to, hostCall, { ...requirements, ...wish, key });
    return { ...reply, ...wish, to, key, validUntil: node.now() + validMs };
  } catch (error) {
    if (error instanceof FarmError && error.code === 'migrate.refused') {
      // A node that takes no guests refuses this question too. The first refusal is the one to report.
      const [answer] = await Promise.allSettled([callNode(node.link, to, probeCall, requirements)]);
      if (answer.status === 'fulfilled' && answer.value.unfit !== undefined) unfit.add(node, to, answer.value.unfit);
    }
    throw error;
  }
}

/** Frees the place of a process that does not come. */
export async function cancel(node: ThisNode, { to, key, offer }: Reservation): Promise<void> {
  const job = offer.job.id;
  await callNode(node.link, to, cancelCall, { key }).catch((error: unknown) => {
    node.log('warn', 'move.refused', { job, to, reason: errorMessage(error) });
  });
}
