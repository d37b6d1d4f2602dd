// Lets the balancer's rules decide about plain processes as if they were jobs. One that is to move is adopted, and then offered as the job that it has become.
import { sentence } from '../../../base/errors.ts';

import { decide } from '../../../cluster/balancing/balance.ts';
import { decisionText } from '../../../cluster/balancing/decision-text.ts';
import type { Job } from '../../../cluster/balancing/job.ts';
import { isPassing } from '../../../cluster/balancing/job.ts';
import type { UnderWay } from '../../../cluster/balancing/situation.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import { deputyOf } from '../home/specification.ts';
import type { ThisNode } from '../job/this-node.ts';
import type { Scene } from './own.ts';

/** The plain processes of this node, as adoption/adoptions.ts keeps them. */
export interface PlainProcesses {
  candidates(isBusy: boolean): readonly Job[];
  /** Settles when the process is a job of this node. The reason of a failure has been logged. */
  adopt(pid: number): Promise<JobId>;
}

/** Processors that plain processes have to want before they are looked at. */
const busyLeast = 0.2;

/** `adopted` offers a job that has just been adopted, and that wants so many processors, to the node that it is meant for. */
export function plainMoves(
  { now, log }: Pick<ThisNode, 'now' | 'log'>,
  plain: PlainProcesses,
  scene: Scene,
  adopted: (id: JobId, to: number, cpu: number) => Promise<void>,
) {
  const adopting = new Map<JobId, number>();

  /** Returns the moves under way, with those that wait for an adoption. */
  function underWay(): UnderWay {
    const moves = scene.underWay();
    return { ...moves, leaving: [...moves.leaving, ...[...adopting].map(([job, to]) => ({ job, to }))] };
  }

  /** Looks at the plain processes, and adopts at most one. Returns the decision in words, or undefined if no process computes. */
  function round(): string | undefined {
    const machine = scene.own();
    const jobs = scene.jobs();
    const candidates = plain.candidates(machine.background >= busyLeast).filter(({ id }) => !jobs.some((job) => job.id === id));
    if (candidates.length === 0) return undefined;
    const background = Math.max(0, machine.background - candidates.reduce((sum, { cpu }) => sum + cpu, 0));
    const held = jobs.filter((job) => !isPassing(job, machine.id, now())).map((job) => ({ ...job, cantMove: ['jobs have had their turn'] }));
    const decision = decide({ ...machine, background }, [...held, ...candidates], scene.views(), underWay(), now());
    // An adoption needs memory, so it is no remedy for a shortage.
    if (decision.kind !== 'move' || decision.reason !== 'cost') return decisionText(decision.kind === 'move' ? { kind: 'stay', why: 'no-job' } : decision);
    const { job: id, to } = decision;
    adopting.set(id, to);
    const cpu = candidates.find((each) => each.id === id)?.cpu ?? 0;
    const offer = () => adopted(id, to, cpu).catch((error: unknown) => log('error', 'move.round', { reason: sentence(error) }));
    void plain
      .adopt(Number(deputyOf(id)))
      .then(offer, () => {}) // a failed adoption has been logged, and `why` tells it
      .then(() => adopting.delete(id));
    return decisionText(decision);
  }

  return { underWay, round };
}
