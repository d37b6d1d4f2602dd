// Slurm for the model: a simple scheduler, which farm steers by its real rules for drains and sleep.
import { type SlurmNode, stateChange } from '../../../src/features/slurm/node-states.ts';
import { type DrainedReservations, drainedReservations } from '../../../src/features/slurm/reserved-nodes.ts';
import type { BatchSetting } from '../../../src/features/slurm/settings.ts';
import { mustStayOn } from '../../../src/features/slurm/sleep.ts';
import type { NodeStatus } from '../../../src/nodes/machines/status-response.ts';
import { idleReport } from '../../cluster/reports.ts';

const jobMinutes = 4;
const sleepMinutes = 3;

/** A PC as Slurm knows it. */
export class QueueNode {
  /** The reason for which the node is drained. */
  reason: string | undefined;
  jobMinutesLeft = 0;
  idleMinutes = 0;
  isAsleep = false;

  get hasJob(): boolean {
    return this.jobMinutesLeft > 0;
  }
}

export interface QueuedPc {
  readonly queue: QueueNode;
  readonly power: string;
  readonly hasCable: boolean;
}

function isRegistered({ power, hasCable }: QueuedPc): boolean {
  return power === 'on' && hasCable;
}

export class ModelSlurm {
  waitingJobs = 0;
  private readonly setting: BatchSetting;

  constructor(setting: BatchSetting) {
    this.setting = setting;
  }

  /** Plays one round of the controller, and returns the content of its file of drained nodes. */
  setStates(pcs: ReadonlyMap<QueuedPc, NodeStatus>): DrainedReservations {
    const inSlurm = [...pcs].map(([pc, status]) => {
      const { queue } = pc;
      if (isRegistered(pc)) queue.isAsleep = false;
      const states = [
        queue.hasJob ? 'allocated' : 'idle',
        ...(queue.reason === undefined ? [] : ['drain']),
        ...(queue.isAsleep ? ['powered_down'] : []),
      ];
      const node: SlurmNode = { name: status.name, states, reason: queue.reason };
      const change = stateChange(node, status, idleReport.hardware, this.setting);
      if (change !== undefined) queue.reason = change.to === 'drain' ? change.reason : undefined;
      return node;
    });
    return drainedReservations(pcs.values(), inSlurm);
  }

  /** Lets a minute pass for the jobs, and returns the PCs on which one starts. */
  schedule<Pc extends QueuedPc>(pcs: readonly Pc[]): readonly Pc[] {
    for (const { queue, power } of pcs) {
      queue.jobMinutesLeft = power === 'on' ? Math.max(0, queue.jobMinutesLeft - 1) : 0;
      queue.idleMinutes = power === 'on' && !queue.hasJob ? queue.idleMinutes + 1 : 0;
    }
    const free = pcs.filter((pc) => isRegistered(pc) && !pc.queue.hasJob && pc.queue.reason === undefined);
    const chosen = free.slice(0, this.waitingJobs);
    this.waitingJobs -= chosen.length;
    for (const { queue } of chosen) Object.assign(queue, { jobMinutesLeft: jobMinutes, idleMinutes: 0 });
    return chosen;
  }

  /** Returns the order of Slurm's power saving for a PC, if any. */
  powerOrder(pc: QueuedPc, status: NodeStatus): 'on' | 'off' | undefined {
    const { queue } = pc;
    if (this.setting.sleepSeconds === undefined) return undefined;
    if (queue.isAsleep) return this.waitingJobs > 0 && queue.reason === undefined ? 'on' : undefined;
    if (!isRegistered(pc) || queue.idleMinutes < sleepMinutes || mustStayOn(status)) return undefined;
    queue.isAsleep = true;
    return 'off';
  }
}
