// Admission control for offered jobs. Uses this node's current state rather than the sender's stale view, so jobs do
// not flock to one node.
import { demandAt, ownMachine, stabilityFactor } from './balance.ts';
import { addDemand, type Machine, marginalCost, releasedCost, scaleOf } from './cost.ts';
import type { Job } from './job.ts';
import { type LocalNode, type MoveReason, noPendingMigrations, type PendingMigrations } from './situation.ts';
import { requiredMemory } from './ushering.ts';

/** `source` still includes the job's load. */
export interface JobOffer {
  readonly job: Pick<Job, 'id' | 'home' | 'cpu' | 'memory' | 'traffic'>;
  readonly source: Machine;
  readonly reason: MoveReason;
  /** Cluster size as seen by the source: the base of the cost function. */
  readonly nodes: number;
}

export const refusalReasons = ['blocked', 'pair', 'full', 'memory', 'owner', 'load', 'late', 'version'] as const;

/**
 * `pair`: the two nodes already have a migration in progress. `full`: too many arriving jobs. `late`: the migration is
 * finished or unknown, or the agent is stopping. `version`: this node's software cannot restore the job.
 */
export type RefusalReason = (typeof refusalReasons)[number];

/** The most jobs that arrive at once. Each arriving job consumes bandwidth and free memory. */
const maxArriving = 4;

/**
 * Returns the reason to refuse a job, or undefined to accept. A job forced home is accepted regardless of flags and
 * load, because its user waits for it here.
 */
export function admit(
  own: LocalNode,
  jobs: readonly Job[],
  underWay: PendingMigrations,
  from: number,
  { job, source, reason, nodes }: JobOffer,
): RefusalReason | undefined {
  const { leaving, arriving } = underWay;
  if (leaving.some(({ to }) => to === from) || arriving.some((one) => one.from === from)) return 'pair';
  const atHome = job.home === own.id;
  if (atHome && (reason === 'bring' || reason === 'expel' || reason === 'owner' || reason === 'asked'))
    return undefined;
  if (!atHome && (own.flags.block || own.flags.expel)) return 'blocked';
  if (arriving.length >= maxArriving) return 'full';
  const machine = projectedMachine(own, jobs, underWay);
  if (machine.memory.usable < requiredMemory(job, reason)) return 'memory';
  if (!atHome && reason !== 'asked' && own.background >= own.cpus) return 'owner';
  return reason === 'cost' && !isCheaperHere(machine, source, job, nodes) ? 'load' : undefined;
}

function isCheaperHere(machine: Machine, source: Machine, job: JobOffer['job'], nodes: number): boolean {
  const scale = scaleOf(nodes, [machine, source]);
  const demand = demandAt(job, machine.id);
  const padded = addDemand(machine, { cpu: (stabilityFactor - 1) * demand.cpu, memory: 0 });
  return marginalCost(padded, demand, scale) < releasedCost(source, demandAt(job, source.id), scale);
}

/** Models this node after all pending migrations complete. */
export function projectedMachine(
  own: LocalNode,
  jobs: readonly Job[],
  { leaving, arriving } = noPendingMigrations,
): Machine {
  const gone = new Set(leaving.map(({ job }) => job));
  const staying = ownMachine(
    own,
    jobs.filter(({ id }) => !gone.has(id)),
  );
  return arriving.reduce((machine, demand) => addDemand(machine, demand), staying);
}
