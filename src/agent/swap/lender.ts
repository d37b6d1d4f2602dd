// Lends this node's memory. A loan is a sparse file in a tmpfs of bounded size, which farm-lend.socket hands to nbdkit.
import { existsSync, statfsSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { FarmError } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { tcpConnections } from '../../base/network/tcp-connections.ts';
import type { Measures } from '../../cluster/entry.ts';
import { type Link, serveCall } from '../../cluster/link/link.ts';
import { borrowCall, nbdPort } from '../../cluster/messages/swap.ts';
import type { Situation } from './rules.ts';

const offers = '/run/lent';
/** The wait for a recall, which must be below the agent's TimeoutStopSec. */
const recallTimeoutMs = 90_000;
const recallPollMs = 500;

export interface LenderOptions {
  readonly link: Pick<Link, 'answer'>;
  readonly peers: () => Situation['peers'];
  readonly log: Log;
}

export class Lender {
  private readonly options: LenderOptions;
  private isRecalling = false;

  constructor(options: LenderOptions) {
    this.options = options;
    serveCall(options.link, borrowCall, (from, { bytes }) => this.offer(from, bytes));
  }

  /** Returns the memory figures for gossip. Borrowers leave a node that has no usable memory. */
  advertise(memory: Measures['memory']): Measures['memory'] {
    const { blocks, bfree, bsize } = statfsSync(offers);
    return { ...memory, usable: this.isRecalling ? 0 : memory.usable, lent: (blocks - bfree) * bsize };
  }

  /** Resolves when all borrowers that are not dead have moved their pages away, or on timeout. */
  async recall(): Promise<void> {
    this.isRecalling = true;
    const deadline = performance.now() + recallTimeoutMs;
    for (let loans = await this.countLoans(); loans > 0; loans = await this.countLoans()) {
      if (performance.now() > deadline) return this.options.log('warn', 'swap.unreturned', { loans });
      await delay(recallPollMs);
    }
  }

  private async countLoans(): Promise<number> {
    const peers = this.options.peers();
    return (await tcpConnections()).filter(
      ({ localPort, remoteAddress }) => localPort === nbdPort && peers.get(remoteAddress)?.state !== 'dead',
    ).length;
  }

  private offer(from: number, bytes: number): void {
    const [address] = [...this.options.peers()].find(([, { id }]) => id === from) ?? [];
    if (address === undefined || this.isRecalling) throw new FarmError('swap.refused', 'it lends no memory now');
    writeFileSync(join(offers, address), '');
    truncateSync(join(offers, address), bytes);
  }
}

export function canLend(): boolean {
  return existsSync(offers) && existsSync('/usr/bin/nbdkit');
}
