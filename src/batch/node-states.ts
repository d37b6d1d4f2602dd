// Decides which nodes Slurm must give no jobs, and says why in words. Pure.
// Nodes are only ever drained, never set down: that would end the jobs of a node whose agent is merely slow or restarts.
import type { Hardware } from '../cluster/messages/server/facts.ts';
import type { BatchSetting } from '../farm/config/batch-setting.ts';
import type { NodeStatus } from '../farm/machines/status.ts';
import { lossOf } from './known-hardware.ts';

/** A node as Slurm has it. */
export interface SlurmNode {
  readonly name: string;
  /** The state and its flags, in small letters: `idle`, `drain`, `powered_down`. */
  readonly states: readonly string[];
  readonly reason: string | undefined;
}

export type StateChange = { readonly to: 'drain'; readonly reason: string } | { readonly to: 'resume' };

/** The beginning of the reasons that farm gives, and takes back. */
const mark = 'farm: ';
const unwoken = `${mark}did not boot when it was woken`;
export const inUse = `${mark}somebody is logged in`;

/** Reasons that Slurm gives by itself, and that farm can say better. Any other reason is a person's, and stays. */
const slurmsOwn = /^(Not responding|Low |ResumeTimeout reached)/;

/** Returns the change that makes Slurm agree with the farm; undefined if it does. */
export function stateChange(slurm: SlurmNode, status: NodeStatus, known: Hardware | undefined, setting: BatchSetting): StateChange | undefined {
  const { reason: given, states } = slurm;
  const isOurs = given?.startsWith(mark) === true;
  if (given !== undefined && !isOurs && !slurmsOwn.test(given)) return undefined;
  if (states.includes('powering_up') || states.includes('powering_down')) return undefined;
  const reason = reasonFor(slurm, status, known, setting);
  // Slurm drains a node that registers with less than it was told, and keeps it drained when the node has enough again.
  const isMended = (isOurs || given?.startsWith('Low ') === true) && !states.includes('invalid_reg');
  if (reason === undefined) return isMended ? { to: 'resume' } : undefined;
  return reason === given ? undefined : { to: 'drain', reason };
}

function reasonFor(slurm: SlurmNode, status: NodeStatus, known: Hardware | undefined, { givesWay, sleepSeconds }: BatchSetting): string | undefined {
  if (!reports(status)) {
    if (slurm.reason?.startsWith('ResumeTimeout') === true || slurm.reason?.startsWith(unwoken) === true) return `${unwoken}; farm status says ${status.stage}`;
    const sleeps = sleepSeconds !== undefined && known !== undefined && slurm.states.includes('powered_down');
    return sleeps ? undefined : `${mark}${absence(status)}`;
  }
  if (known === undefined) return `${mark}has not reported its hardware yet`;
  // Slurm would wait for a boot that does not come. This lasts a moment after a boot by hand, and until the next boot if a node has not gone off.
  if (slurm.states.includes('powered_down')) return `${mark}is on, but its slurmd has not registered since it slept`;
  const { agent, cluster } = status;
  // A server that has just started knows the stage of a node, and none of the reasons below until the next report.
  if (agent === undefined) return slurm.reason?.startsWith(mark) === true ? slurm.reason : undefined;
  const loss = agent.hardware === undefined ? undefined : lossOf(known, agent.hardware);
  if (loss !== undefined) return `${mark}${loss}`;
  if (givesWay && (agent.loggedIn ?? 0) > 0) return inUse;
  return cluster?.facts.flags.block === true ? `${mark}blocked by mosctl` : undefined;
}

/** Returns true for the reasons that are no trouble: a PC is off, boots, or is in use. */
export function isOrdinary(reason: string): boolean {
  return reason === inUse || (['off', 'leaving', 'kernel'] as const).some((stage) => reason === `${mark}${absence({ stage })}`);
}

export function reports({ stage }: NodeStatus): boolean {
  return stage === 'agent' || stage === 'up';
}

function absence({ stage }: Pick<NodeStatus, 'stage'>): string {
  switch (stage) {
    case 'off':
      return 'has never booted';
    case 'leaving':
      return 'was shut down';
    case 'silent':
      return 'has stopped reporting';
    case 'failed':
      return 'has failed to boot';
    default:
      return 'is booting';
  }
}
