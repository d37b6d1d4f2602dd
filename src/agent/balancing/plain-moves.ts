// Lets the balancer's rules decide about plain processes as if they were jobs. One that is to move is adopted, and then offered as the job that it has become.
import { decide, type Own, type UnderWay } from '../../cluster/balancing/balance.ts';
import { decisionText } from '../../cluster/balancing/decision-text.ts';
import type { Job } from '../../cluster/balancing/job.ts';
import type { NodeView } from '../../cluster/balancing/node-view.ts';
import type { JobId } from '../../cluster/job-id.ts';
import { deputyOf } from '../home/specification.ts';

/** The plain processes of this node, as adoption/adoptions.ts keeps them. */
export interface PlainProcesses {
  candidates(isBusy: boolean): readonly Job[];
  /** Settles when the process is a job of this node. The reason of a failure has been logged. */
  adopt(pid: number): Promise<JobId>;
}

export interface PlainMovesOptions {
  readonly plain: PlainProcesses;
  readonly own: () => Own;
  readonly ruleJobs: () => readonly Job[];
  readonly views: () => readonly NodeView[];
  readonly underWay: () => UnderWay;
  readonly now: () => number;
  /** Called with a job that has just been adopted, the node that it is meant for, and the processors that it wants. */
  readonly adopted: (id: JobId, to: number, cpu: number) => void;
  /** Settles when all is known of a new job that its offer needs. */
  readonly looked?: (id: JobId) => Promise<unknown>;
}

export interface PlainMoves {
  /** Looks at the plain processes, and adopts at most one. Returns the decision in words, or undefined if no process computes. */
  round(): string | undefined;
  /** Returns the moves under way, with those that wait for an adoption. */
  underWay(): UnderWay;
}

/** Processors that plain processes have to want before they are looked at. */
const busyLeast = 0.2;

export function plainMoves({ plain, own, ruleJobs, views, underWay: ofJobs, now, adopted, looked }: PlainMovesOptions): PlainMoves {
  const adopting = new Map<JobId, number>();
  const underWay = (): UnderWay => {
    const moves = ofJobs();
    return { ...moves, leaving: [...moves.leaving, ...[...adopting].map(([job, to]) => ({ job, to }))] };
  };
  return {
    underWay,
    round() {
      const machine = own();
      const jobs = ruleJobs();
      const candidates = plain.candidates(machine.background >= busyLeast).filter(({ id }) => !jobs.some((job) => job.id === id));
      if (candidates.length === 0) return undefined;
      const background = Math.max(
        0,
        candidates.reduce((rest, { cpu }) => rest - cpu, machine.background),
      );
      const held = jobs.map((job) => ({ ...job, cantMove: ['jobs have had their turn'] }));
      const decision = decide({ ...machine, background }, [...held, ...candidates], views(), underWay(), now());
      // An adoption needs memory, so it is no remedy for a shortage.
      if (decision.kind !== 'move' || decision.reason !== 'cost') return decisionText(decision.kind === 'move' ? { kind: 'stay', why: 'no-job' } : decision);
      const { job: id, to } = decision;
      adopting.set(id, to);
      plain
        .adopt(Number(deputyOf(id)))
        .then(looked)
        .then(
          () => adopting.delete(id) && adopted(id, to, candidates.find((each) => each.id === id)?.cpu ?? 0),
          () => adopting.delete(id),
        );
      return decisionText(decision);
    },
  };
}
