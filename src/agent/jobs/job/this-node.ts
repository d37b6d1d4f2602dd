// The things that all parts which deal with jobs know of their node: its number, its link, the other nodes, and the time.

import { sentence } from '../../../base/errors.ts';
import type { Log } from '../../../base/log.ts';
import type { Link } from '../../../cluster/link/link.ts';
import type { Member } from '../../../cluster/members.ts';
import type { Versions } from '../../../cluster/messages/luggage.ts';

/** State of a node and number of its agent's start, as gossip tells them. */
export type Known = Pick<Member, 'state' | 'incarnation' | 'since'>;

export interface ThisNode {
  readonly self: number;
  readonly link: Link;
  readonly versions: Versions;
  /** The reason, if there is one, why no job of this home can run elsewhere. */
  readonly whyJobsStay?: string | undefined;
  /** Returns what gossip says of a node; undefined if the map does not have it. */
  readonly member: (node: number) => Known | undefined;
  /** Returns the nodes that live, without this one. */
  readonly others: () => readonly number[];
  /** Returns the milliseconds of a clock that does not step. */
  readonly now: () => number;
  /** Runs a function later, unless the agent has ended. */
  readonly after: (milliseconds: number, run: () => void) => void;
  readonly log: Log;
}

/** Begins a round at regular times, except while the last one is still at work. */
export function rounds({ after }: Pick<ThisNode, 'after'>, every: number, round: () => Promise<void>, failed: (reason: string) => void): void {
  let isBusy = false;
  after(every, begin);
  async function begin(): Promise<void> {
    after(every, begin);
    if (isBusy) return;
    isBusy = true;
    await round().catch((error: unknown) => failed(sentence(error)));
    isBusy = false;
  }
}
