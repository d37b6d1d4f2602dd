// Applies the balancing rules to plain processes. One chosen for migration is adopted, then offered as a job.
import { errorMessage } from '../../../base/errors.ts';

import { decideMigration } from '../../../cluster/balancing/balance.ts';
import { decisionText } from '../../../cluster/balancing/decision-text.ts';
import type { Job } from '../../../cluster/balancing/job.ts';
import { isTransientGuest } from '../../../cluster/balancing/job.ts';
import type { PendingMigrations } from '../../../cluster/balancing/situation.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import { deputyOf } from '../home/specification.ts';
import type { ThisNode } from '../job/this-node.ts';
import type { BalancerInputs } from './local-node.ts';

/** Implemented by adoption/adoptions.ts. */
export interface PlainProcesses {
  candidates(isBusy: boolean): readonly Job[];
  /** Resolves once the process is a local job. Failures are already logged. */
  adopt(pid: number): Promise<JobId>;
}

/** Plain processes are not scanned below this load. */
const minBackgroundCpus = 0.2;

/** `adopted` offers a newly adopted job with demand `cpu` to node `to`. */
export function createPlainProcessBalancer(
  { now, log }: Pick<ThisNode, 'now' | 'log'>,
  plain: PlainProcesses,
  inputs: BalancerInputs,
  adopted: (id: JobId, to: number, cpu: number) => Promise<void>,
) {
  const adopting = new Map<JobId, number>();

  /** Returns the migrations in progress, including those awaiting adoption. */
  function underWay(): PendingMigrations {
    const moves = inputs.underWay();
    return { ...moves, leaving: [...moves.leaving, ...[...adopting].map(([job, to]) => ({ job, to }))] };
  }

  /** Adopts at most one process. Describes the decision, or returns undefined if there is no candidate. */
  function round(): string | undefined {
    const machine = inputs.own();
    const jobs = inputs.jobs();
    const candidates = plain
      .candidates(machine.background >= minBackgroundCpus)
      .filter(({ id }) => !jobs.some((job) => job.id === id));
    if (candidates.length === 0) return undefined;
    const background = Math.max(0, machine.background - candidates.reduce((sum, { cpu }) => sum + cpu, 0));
    const held = jobs
      .filter((job) => !isTransientGuest(job, machine.id, now()))
      .map((job) => ({ ...job, cantMove: ['jobs have had their turn'] }));
    const decision = decideMigration(
      { ...machine, background },
      [...held, ...candidates],
      inputs.views(),
      underWay(),
      now(),
    );
    // Adoption needs memory, so it cannot relieve a shortage.
    if (decision.kind !== 'move' || decision.reason !== 'cost')
      return decisionText(decision.kind === 'move' ? { kind: 'stay', why: 'no-job' } : decision);
    const { job: id, to } = decision;
    adopting.set(id, to);
    const cpu = candidates.find((each) => each.id === id)?.cpu ?? 0;
    const offer = () =>
      adopted(id, to, cpu).catch((error: unknown) => log('error', 'move.round', { reason: errorMessage(error) }));
    void plain
      .adopt(Number(deputyOf(id)))
      .then(offer, () => {}) // already logged, and shown in `why`
      .then(() => adopting.delete(id));
    return decisionText(decision);
  }

  return { underWay, round };
}
