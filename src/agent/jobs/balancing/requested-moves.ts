// Carries out moves that a user has asked for at the job's home, or root at this node.
// They go before the balancer's own moves, and wait a while for a busy node.

import { FarmError, sentence } from '../../../base/errors.ts';
import { decide } from '../../../cluster/balancing/balance.ts';
import { busyReason, decisionText } from '../../../cluster/balancing/decision-text.ts';
import type { MoveReason } from '../../../cluster/balancing/situation.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import { answer } from '../../../cluster/link/link.ts';
import { goCall, lockCall, recallCall } from '../../../cluster/messages/jobs.ts';
import { type Hosted, immovable, lookAtObstacles, stayed, writeDown } from '../job/hosted.ts';
import type { Hosting } from '../job/hosting.ts';
import type { ThisNode } from '../job/this-node.ts';
import type { Scene } from './own.ts';

/** Time that a requested move waits for a busy node, in milliseconds. */
const requestPatience = 15_000;

/** `offer` offers a job to a node, and returns true if the offer was sent. */
export function takeRequests(
  { self, link, member, now, log }: ThisNode,
  hosting: Hosting,
  scene: Scene,
  offer: (hosted: Hosted, to: number, reason: MoveReason) => boolean,
) {
  const { jobs } = hosting;

  function refuse(hosted: Hosted, why: string): void {
    stayed(hosted, why, false, now());
    hosted.told = undefined;
  }

  /** Tries the move that was asked for a job, with the obstacles that the last look has found. */
  function attempt(hosted: Hosted): void {
    const { request, goingTo, obstacles } = hosted;
    hosted.request = undefined;
    if (request === undefined || goingTo !== undefined) return;
    const error = immovable(obstacles);
    if (error !== undefined) refuse(hosted, error.message);
    else if (offer(hosted, request.to, 'asked')) return;
    else if (now() < request.until) hosted.request = request;
    else refuse(hosted, busyReason(request.to));
  }

  /** Returns the node that the balancer would choose, or a sentence that says that the job is best where it is. Throws `FarmError` `job.unplaced`. */
  function balancerChoice(id: JobId): number | string {
    const only = scene
      .jobs()
      .map((job) => (job.id === id ? { ...job, since: Number.NEGATIVE_INFINITY, locked: false } : { ...job, cantMove: ['nobody asked'] }));
    const own = scene.own();
    const decision = decide({ ...own, flags: { ...own.flags, stay: false, lstay: false } }, only, scene.views(), scene.underWay(), now());
    if (decision.kind === 'move') return decision.to;
    if (decision.why === 'settled') return decisionText(decision);
    throw new FarmError('job.unplaced', decisionText(decision), 'name the node that it is to go to');
  }

  /** Begins a requested move. Returns the reason if nothing is to be done. */
  async function go(hosted: Hosted, to: number | 'balance'): Promise<string | undefined> {
    const error = hosted.goingTo === undefined ? immovable(await lookAtObstacles(hosted, now())) : undefined;
    if ((hosted.goingTo ?? self) === to) return undefined;
    if (hosted.goingTo !== undefined) throw new FarmError('job.moving', `it is on its way to node ${hosted.goingTo} already`, 'say it again in a second');
    if (to !== 'balance' && member(to)?.state !== 'alive')
      throw new FarmError('node.down', `node ${to} is ${member(to) === undefined ? 'not in the map' : 'not up'}`, 'mosctl status ID shows it');
    if (error !== undefined) throw error;
    const target = to === 'balance' ? balancerChoice(hosted.job.spec.id) : to;
    if (typeof target === 'string') return target;
    hosted.request = { to: target, until: now() + requestPatience };
    attempt(hosted);
    return undefined;
  }

  answer(link, goCall, async (from, { job, to }) => ({ settled: await go(hosting.ofHome(from, job), to) }));

  answer(link, recallCall, (from, { job }) => {
    hosting.ofHome(from, job).recalled = from !== self;
  });

  answer(link, lockCall, (from, { job, locked }) => {
    const hosted = hosting.ofHome(from, job);
    hosted.wishes = { ...hosted.wishes, locked };
    hosted.told = undefined;
    writeDown(hosted, now());
  });

  return {
    /** Tries the moves that still wait; once a second. */
    async obey(): Promise<void> {
      for (const hosted of [...jobs.values()].filter(({ request }) => request !== undefined)) {
        await lookAtObstacles(hosted, now());
        attempt(hosted);
      }
    },
    /** Moves a job as root of this node has asked. */
    send(hosted: Hosted, to: number | 'balance'): void {
      go(hosted, to).catch((error: unknown) => {
        refuse(hosted, sentence(error));
        log('warn', 'move.refused', { job: hosted.job.spec.id, to, reason: sentence(error) });
      });
    },
  };
}
