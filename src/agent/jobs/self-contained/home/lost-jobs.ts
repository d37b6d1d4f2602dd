// Detects lost jobs: this home node's silent jobs, and guests whose home node is gone. Both sides give up after a
// minute, so a partition leaves no orphan running. A live node is queried about a silent job, since it may have
// rebooted.

import { errorMessage } from '../../../../base/errors.ts';
import { callNode } from '../../../../cluster/link/link.ts';
import type { MemberTable } from '../../../../cluster/members.ts';
import { holdsCall } from '../../../messages/jobs.ts';
import { isGivenUp, nodeLostAfterMs, type ThisNode, whyLost } from '../../node/this-node.ts';
import type { Hosting } from '../job/hosting.ts';
import { notifyJobKilled } from '../job/kill-notice.ts';
import type { Home } from './home.ts';
import type { HomeJob } from './home-table.ts';

/** Silence after which a job's node is asked about it. Running jobs report every five seconds. */
const minSilenceMs = 40_000;
const queryIntervalMs = 20_000;

/**
 * Returns true if a node is down and `heardAt` is a minute old. A node unknown to gossip was removed from the map or
 * died before this agent started.
 */
export function isGone({ member, now }: Pick<ThisNode, 'member' | 'now'>, id: number, heardAt: number): boolean {
  const known = member(id);
  return (
    (known === undefined || known.state === 'unknown' || isGivenUp(known, now())) && now() - heardAt >= nodeLostAfterMs
  );
}

export interface LostOptions {
  readonly home: Pick<Home, 'table' | 'mosruns' | 'giveUp'>;
  readonly hosting: Pick<Hosting, 'attached' | 'discard'>;
  readonly members: Pick<MemberTable, 'members' | 'checks'>;
  /** Called each round for a lost job. Returns true if it will be restored from a checkpoint. */
  readonly returns: (job: HomeJob) => boolean;
  /** Called once per lost node. */
  readonly nodeLost: (node: number) => void;
}

/** Returns the check to run every second. */
export function createLostJobDetector(
  { self, link, member, now, log, notifyKilled }: ThisNode,
  { home, hosting, members, returns, nodeLost }: LostOptions,
): () => void {
  const lost = new Set<number>();

  function declareNodeLost(id: number): void {
    if (lost.has(id)) return;
    lost.add(id);
    log('warn', 'node.lost', { id });
    nodeLost(id);
  }

  /** Declares a node lost if it is gone. In a large cluster an unknown node may be alive, so request a probe. */
  function isLost(id: number, heardAt: number): boolean {
    if (member(id)?.state === 'unknown') members.checks.add(id);
    if (id === self || !isGone({ member, now }, id, heardAt)) return false;
    declareNodeLost(id);
    return true;
  }

  /** Skipped if the mosrun process has not reconnected, or the job has exited or will be restored. */
  function declareJobLost(job: HomeJob, why: string): void {
    if (home.mosruns.get(job.spec.id)?.streams?.isComplete === false && !returns(job)) home.giveUp(job.spec.id, why);
  }

  /** Requires two misses, since the job may have migrated to a node that has not reported yet. */
  async function queryJob(job: HomeJob): Promise<void> {
    const wasMissing = job.lastQuery?.isMissing;
    const lastQuery: HomeJob['lastQuery'] = { at: now() };
    job.lastQuery = lastQuery;
    lastQuery.isMissing = (await callNode(link, job.node, holdsCall, { job: job.spec.id })).holds === 'none';
    if (lastQuery.isMissing && wasMissing && job.lastQuery === lastQuery)
      declareJobLost(job, `node ${job.node}, where it ran, does not have it any more`);
  }

  function checkJob(job: HomeJob): void {
    const { node, heardAt, lastQuery } = job;
    if (isLost(node, heardAt)) declareJobLost(job, `node ${node}, where it ran, ${whyLost({ member, now }, node)}`);
    else if (now() - heardAt >= minSilenceMs && (lastQuery === undefined || now() - lastQuery.at >= queryIntervalMs))
      queryJob(job).catch((error: unknown) =>
        log('debug', 'job.unasked', { node, name: holdsCall.name, reason: errorMessage(error) }),
      );
  }

  return () => {
    for (const each of members.members.values()) {
      if (each.state === 'alive') lost.delete(each.id);
      else if (each.id !== self && isGivenUp(each, now())) declareNodeLost(each.id);
    }
    for (const job of home.table.jobs.values()) checkJob(job);
    for (const hosted of hosting.attached()) {
      const { id, home: at } = hosted.job.spec;
      if (!isLost(at, hosted.heardAt)) continue;
      log('warn', 'job.orphaned', { job: id, home: at });
      notifyJobKilled(notifyKilled, hosted.job, `its home, node ${at}, ${whyLost({ member, now }, at)}`);
      // Not awaited: a job blocked on its home node's files must not delay the others.
      hosting
        .discard(hosted)
        .catch((error: unknown) => log('warn', 'job.unended', { home: at, reason: errorMessage(error) }));
    }
  };
}
