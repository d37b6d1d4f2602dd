// The node context shared by all job components: id, link, peers and clock.

import { errorMessage, type FarmError } from '../../../base/errors.ts';
import type { Log } from '../../../base/log.ts';
import type { Link } from '../../../cluster/link/link.ts';
import type { Member } from '../../../cluster/members.ts';
import type { Versions } from '../../../cluster/messages/job-metadata.ts';
import type { PeerTrust } from '../../sealed/peer-trust.ts';

/** A node's state and incarnation according to gossip. */
export type PeerState = Pick<Member, 'state' | 'incarnation' | 'since' | 'otherProtocolAt'>;

export interface KillNotice {
  readonly uid: number;
  readonly pid: number;
  readonly command: string;
  /** The leader of its session, which keeps the terminal for as long as the user is there. */
  readonly leader?: { readonly pid: number; readonly start: number } | undefined;
  readonly reason: string;
}

export interface ThisNode {
  readonly self: number;
  readonly link: Link;
  readonly versions: Versions;
  readonly trust: PeerTrust;
  /** If CRIU does not run here, the error that refuses self-contained jobs and checkpoints. */
  readonly criuError?: FarmError | undefined;
  /** If set, why this home node's jobs cannot run elsewhere. */
  readonly whyJobsStay?: string | undefined;
  /** If set, why a job could not be restored from a checkpoint that this node has made. */
  readonly whyNoCheckpoints?: string | undefined;
  /** Returns undefined for a node not in the map. */
  readonly member: (node: number) => PeerState | undefined;
  /** Returns the live peers. */
  readonly others: () => readonly number[];
  /** Monotonic time in milliseconds. */
  readonly now: () => number;
  /** Runs a function after a delay, unless the agent has stopped. */
  readonly after: (milliseconds: number, run: () => void) => void;
  /** Runs a function regularly, until the agent stops. */
  readonly every: (intervalMs: number, run: () => void) => void;
  /** Tells a user that her process has been killed. */
  readonly notifyKilled: (notice: KillNotice) => void;
  readonly log: Log;
}

/** Time after which a node that is down counts as lost. A switch reboots faster. */
export const nodeLostAfterMs = 60_000;

/** Returns true if a node has been down long enough to count as lost. */
export function isGivenUp({ state, since }: Pick<Member, 'state' | 'since'>, now: number): boolean {
  return (state === 'dead' || state === 'left') && now - since >= nodeLostAfterMs;
}

/** Returns why a node counts as lost, to follow its name. */
export function whyLost({ member, now }: Pick<ThisNode, 'member' | 'now'>, id: number): string {
  const heardAt = member(id)?.otherProtocolAt;
  return heardAt !== undefined && now() - heardAt < nodeLostAfterMs
    ? 'runs another version of farm (farm status on the server names the nodes to restart)'
    : 'is down';
}

/** Skips a tick while the previous round is still running. */
export function runPeriodically(
  { every }: Pick<ThisNode, 'every'>,
  intervalMs: number,
  round: () => Promise<void>,
  failed: (reason: string) => void,
): void {
  let isBusy = false;
  every(intervalMs, tick);
  async function tick(): Promise<void> {
    if (isBusy) return;
    isBusy = true;
    await round().catch((error: unknown) => failed(errorMessage(error)));
    isBusy = false;
  }
}
