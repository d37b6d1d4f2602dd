// Joins the self-contained jobs on this node to the balancer: measures them, moves the one that it chooses, and tells
// their homes.

import type { JobId } from '../../../../cluster/job-id.ts';
import { projectedMachine } from '../../../balancing-rules/job-admission.ts';
import type { MoveReason } from '../../../balancing-rules/situation.ts';
import type { Balancer } from '../../balancing/balancing.ts';
import type { ThisNode } from '../../node/this-node.ts';
import { type HostedJob, refreshBlockers, toBalancerJob } from '../job/hosted.ts';
import type { Hosting } from '../job/hosting.ts';
import { jobMeter } from '../job/job-meter.ts';
import { createStatusReporter } from '../job/status-reports.ts';
import { type DriverOptions, MigrationDriver } from './driver.ts';
import { serveMigrationRequests } from './requested-migrations.ts';

/**
 * Demand at which a local user's job counts as active. The jobs' parent cgroup then keeps its weight and only guests
 * are deprioritized.
 */
const minActiveCpus = 0.1;

export interface BalancedJobsOptions extends Pick<DriverOptions, 'incarnation' | 'fault'> {
  /** Returns the cumulative NFS call time per home node, in milliseconds. */
  readonly callTimes: () => ReadonlyMap<number, number>;
  /** Returns true while a user sits at this node. */
  readonly isSeated: () => boolean;
}

export type JobMover = ReturnType<typeof joinBalancer>;

export function joinBalancer(node: ThisNode, hosting: Hosting, balancer: Balancer, options: BalancedJobsOptions) {
  const { self, now } = node;
  const { jobs } = hosting;
  const { inputs, isMoving } = balancer;
  let wasSeated = false;
  /** True unless all jobs together are known to have their normal priority. */
  let mayBeLow = true;

  const driver = new MigrationDriver(node, hosting, {
    incarnation: options.incarnation,
    fault: options.fault,
    verdict: balancer.verdict,
    onMoved: ({ plain, total }) => balancer.noteMove({ bytes: plain, total }),
  });
  const measure = jobMeter(node, jobs, options.callTimes);
  const reportToHomes = createStatusReporter(node, jobs, (id) => driver.holds(id) === 'runs');
  const requested = serveMigrationRequests(node, hosting, inputs, offer);

  async function offerIfFree(id: JobId, to: number, reason: MoveReason): Promise<void> {
    const hosted = jobs.get(id);
    if (hosted === undefined || hosted.goingTo !== undefined) return;
    if ((await refreshBlockers(hosted, now())).length === 0 && hosted.request === undefined) offer(hosted, to, reason);
  }

  function offer(hosted: HostedJob, to: number, reason: MoveReason): boolean {
    if (balancer.isClosed()) return false;
    hosted.job.setLowPriority(false);
    const { id, home, cpu, memory, traffic } = toBalancerJob(hosted, now());
    const source = projectedMachine(inputs.own(), inputs.jobs(), inputs.underWay());
    return driver.offer(to, {
      job: { id, home, cpu, memory, traffic },
      source,
      reason,
      nodes: inputs.views().length + 1,
    });
  }

  /** Gives the local user priority over guests. Departing guests are exempt, or their migration would crawl. */
  function deprioritizeGuests(): void {
    const isSeated = options.isSeated();
    if (isSeated || wasSeated) {
      const staying = hosting.guests().filter(({ goingTo, checkpoint }) => goingTo === undefined && !checkpoint.isBusy);
      const isCriuAtWork = isMoving() || jobs.values().some(({ checkpoint }) => checkpoint.isBusy);
      const isOwnAtWork = jobs.values().some(({ job, cpu }) => job.spec.home === self && cpu >= minActiveCpus);
      const isLow = isSeated && staying.length > 0 && !isCriuAtWork && !isOwnAtWork;
      if (isLow || mayBeLow) hosting.engine.setLowPriority?.(isLow);
      mayBeLow = isLow;
      for (const { job } of staying) job.setLowPriority(isSeated);
    }
    wasSeated = isSeated;
  }

  hosting.onChange(() => {
    balancer.letLoadSettle();
    void reportToHomes(balancer.lastDecision());
  });
  balancer.add({
    jobs: () => [...jobs.values()].map((hosted) => toBalancerJob(hosted, now())),
    underWay: () => driver.underWay(),
    measure,
    async advance() {
      await driver.round();
      await requested.obey();
    },
    isRequested: (id) => jobs.get(id)?.request !== undefined,
    offer: offerIfFree,
    async finishRound() {
      deprioritizeGuests();
      await reportToHomes(balancer.lastDecision());
    },
    withdraw: () => driver.withdraw(),
  });

  return {
    send: requested.send,
    /** Counts incoming migrations. */
    arriving: (): number => driver.underWay().arriving.length,
  };
}
