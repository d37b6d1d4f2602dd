// Finds lost jobs, once a second: jobs of this home of which nothing is heard, and jobs here whose home is gone.
// Both sides give each other up when the other has been dead and silent for a minute. So if only the network was cut, no job runs on for which nobody waits.
// A node that lives is asked for a silent job, as after a boot of that node.

import { sentence } from '../../../base/errors.ts';
import { ask } from '../../../cluster/link/link.ts';
import type { Member, MemberTable } from '../../../cluster/members.ts';
import { holdsCall } from '../../../cluster/messages/jobs.ts';
import type { Hosting } from '../job/hosting.ts';
import type { ThisNode } from '../job/this-node.ts';
import type { Home } from './home.ts';
import type { HomeJob } from './home-table.ts';

/** Time after which a dead node is given up, in milliseconds. A switch that starts anew takes less. */
const givenUp = 60_000;
/** Silence after which a node is asked for a job, and pause until it is asked again, in milliseconds. A job that runs has news every five seconds. */
const [silenceLeast, askPause] = [40_000, 20_000];

/** Returns true if a node has been down for so long that it is given up. */
export function isGivenUp({ state, since }: Pick<Member, 'state' | 'since'>, now: number): boolean {
  return (state === 'dead' || state === 'left') && now - since >= givenUp;
}

/**
 * Returns true if a node is down, and has been silent for a minute since `heardAt`. A node that gossip does not mention was taken out of the map, or died
 * before this agent began.
 */
export function isGone({ member, now }: Pick<ThisNode, 'member' | 'now'>, id: number, heardAt: number): boolean {
  const known = member(id);
  return (known === undefined || known.state === 'unknown' || isGivenUp(known, now())) && now() - heardAt >= givenUp;
}

export interface LostOptions {
  readonly home: Pick<Home, 'table' | 'deputies' | 'giveUp'>;
  readonly hosting: Pick<Hosting, 'attached' | 'discard'>;
  readonly members: Pick<MemberTable, 'members' | 'checks'>;
  /** Called each round with a job that is lost. Returns true if the job will go on from a checkpoint. */
  readonly returns: (job: HomeJob) => boolean;
  /** Called once when a node is given up. */
  readonly nodeLost: (node: number) => void;
}

/** Returns the round, which is to be done each second. */
export function lostFinder({ self, link, member, now, log }: ThisNode, { home, hosting, members, returns, nodeLost }: LostOptions): () => void {
  const lost = new Set<number>();

  function giveUp(id: number): void {
    if (lost.has(id)) return;
    lost.add(id);
    log('warn', 'node.lost', { id });
    nodeLost(id);
  }

  /** Gives a node up if it is gone. In a large cluster a node that gossip does not mention can be alive, so gossip is told to ask it. */
  function isLost(id: number, heardAt: number): boolean {
    if (member(id)?.state === 'unknown') members.checks.add(id);
    if (id === self || !isGone({ member, now }, id, heardAt)) return false;
    giveUp(id);
    return true;
  }

  /** Gives up a job, unless its deputy is not back yet, or the job has ended, or it goes on from a checkpoint. */
  function lose(job: HomeJob, why: string): void {
    if (home.deputies.get(job.spec.id)?.streams?.isComplete === false && !returns(job)) home.giveUp(job.spec.id, why);
  }

  /** The node is asked twice, because the job may have gone on to a third node, which has not said so yet. */
  async function askFor(job: HomeJob): Promise<void> {
    const wasMissing = job.asked?.isMissing;
    const asked: HomeJob['asked'] = { at: now() };
    job.asked = asked;
    asked.isMissing = (await ask(link, job.node, holdsCall, { job: job.spec.id })).holds === 'none';
    if (asked.isMissing && wasMissing && job.asked === asked) lose(job, `node ${job.node}, where it ran, does not have it any more`);
  }

  function lookAt(job: HomeJob): void {
    const { node, heardAt, asked } = job;
    if (isLost(node, heardAt)) lose(job, `node ${node}, where it ran, is down`);
    else if (now() - heardAt >= silenceLeast && (asked === undefined || now() - asked.at >= askPause))
      askFor(job).catch((error: unknown) => log('debug', 'job.unasked', { node, name: holdsCall.name, reason: sentence(error) }));
  }

  return () => {
    for (const each of members.members.values()) {
      if (each.state === 'alive') lost.delete(each.id);
      else if (each.id !== self && isGivenUp(each, now())) giveUp(each.id);
    }
    for (const job of home.table.jobs.values()) lookAt(job);
    for (const hosted of hosting.attached()) {
      const { id, home: at } = hosted.job.spec;
      if (!isLost(at, hosted.heardAt)) continue;
      log('warn', 'job.orphaned', { job: id, home: at });
      // A job that waits in the kernel for its home's files does not delay the end of the others.
      hosting.discard(hosted).catch((error: unknown) => log('warn', 'job.unended', { home: at, reason: sentence(error) }));
    }
  };
}
