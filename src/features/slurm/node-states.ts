// Decides which nodes to drain, and why. Pure. Never sets a node down, which would kill its jobs when the agent is
// merely slow or restarting.

import type { Hardware } from '../../cluster/messages/server/facts.ts';
import { isReporting } from '../../nodes/machines/status.ts';
import type { NodeStatus } from '../../nodes/machines/status-response.ts';
import { describeHardwareLoss } from './known-hardware.ts';
import type { BatchSetting } from './settings.ts';

/** A node as Slurm reports it. */
export interface SlurmNode {
  readonly name: string;
  /** State and flags in lower case: `idle`, `drain`, `powered_down`. */
  readonly states: readonly string[];
  readonly reason: string | undefined;
}

type NodePolicies = Pick<BatchSetting, 'givesWay' | 'sleepSeconds'>;

export type StateChange = { readonly to: 'drain'; readonly reason: string } | { readonly to: 'resume' };

/** Marks the reasons that farm sets and clears. */
const reasonPrefix = 'farm: ';
const wakeFailedReason = `${reasonPrefix}did not boot when it was woken`;
const reservedReason = `${reasonPrefix}reserved, because it `;
export const inUseReason = `${reasonPrefix}somebody is logged in`;

/** Slurm's automatic reasons, which farm may replace. Any other was set by an administrator and is preserved. */
const slurmReasons = /^(Not responding|Low |ResumeTimeout reached)/;
/** Those of `scontrol reboot`. Without accounting they outlast the reboot, and would explain a later failure. */
const rebootReasons = /^(none|Reboot ASAP|reboot requested|reboot issued)( : reboot issued)*$/;

/** Returns the change needed to sync Slurm with the farm, if any. */
export function stateChange(
  slurm: SlurmNode,
  status: NodeStatus,
  known: Hardware | undefined,
  setting: NodePolicies,
): StateChange | undefined {
  const { reason: currentReason, states } = slurm;
  const isOurs = currentReason?.startsWith(reasonPrefix) === true;
  const isLeftOver = rebootReasons.test(currentReason ?? '') && !states.includes('reboot_requested');
  if (currentReason !== undefined && !isOurs && !isLeftOver && !slurmReasons.test(currentReason)) return undefined;
  const isStarting = states.includes('powering_up') || states.includes('reboot_issued');
  // A start does not end while slurmd waits for a mount.
  if (states.includes('powering_down') || (isStarting && mountReason(status) === undefined)) return undefined;
  const reason = mountReason(status) ?? reasonFor(slurm, status, known, setting);
  // Slurm drains a node that registers with too little hardware, and never resumes it by itself.
  const isResolved = (isOurs || currentReason?.startsWith('Low ') === true) && !states.includes('invalid_reg');
  // Resuming would cancel the reboot.
  if (reason === undefined) return isResolved && !states.includes('reboot_requested') ? { to: 'resume' } : undefined;
  return reason === currentReason ? undefined : { to: 'drain', reason };
}

function mountReason(status: NodeStatus): string | undefined {
  const paths = status.agent?.missingMounts ?? [];
  if (paths.length === 0 || !isReporting(status)) return undefined;
  return `${reasonPrefix}${paths.join(', ')} ${paths.length === 1 ? 'is' : 'are'} not mounted`;
}

function reasonFor(
  slurm: SlurmNode,
  status: NodeStatus,
  known: Hardware | undefined,
  { givesWay, sleepSeconds }: NodePolicies,
): string | undefined {
  if (!isReporting(status)) {
    if (slurm.reason?.startsWith('ResumeTimeout') === true || slurm.reason?.startsWith(wakeFailedReason) === true)
      return `${wakeFailedReason}; farm status says ${status.stage}`;
    const sleeps = sleepSeconds !== undefined && known !== undefined && slurm.states.includes('powered_down');
    return sleeps ? undefined : `${reasonPrefix}${absenceReason(status)}`;
  }
  if (known === undefined) return `${reasonPrefix}has not reported its hardware yet`;
  // Slurm would wait for a boot that never happens. This is brief after a manual boot, but lasts until reboot if the
  // node failed to power off.
  if (slurm.states.includes('powered_down'))
    return `${reasonPrefix}is on, but its slurmd has not registered since it slept`;
  const { agent, cluster } = status;
  // After a server restart, only the stage is known until the node's next report.
  if (agent === undefined) return slurm.reason?.startsWith(reasonPrefix) === true ? slurm.reason : undefined;
  const loss = agent.hardware === undefined ? undefined : describeHardwareLoss(known, agent.hardware);
  if (loss !== undefined) return `${reasonPrefix}${loss}`;
  if (givesWay && (agent.loggedIn ?? 0) > 0) return inUseReason;
  if (status.reserved !== undefined) return reservedReason + status.reserved.reason;
  return cluster?.facts.flags.block === true ? `${reasonPrefix}blocked by mosctl` : undefined;
}

/** Returns true if the node was drained for a missing mount. */
export function isMountReason(reason: string): boolean {
  return reason.startsWith(`${reasonPrefix}/`);
}

/** Returns true if the node is merely off, booting, waiting for its reboot, reserved or in use. */
export function isRoutineReason(reason: string): boolean {
  return (
    reason === inUseReason ||
    reason.startsWith(reservedReason) ||
    rebootReasons.test(reason) ||
    (['off', 'leaving', 'kernel'] as const).some((stage) => reason === `${reasonPrefix}${absenceReason({ stage })}`)
  );
}

function absenceReason({ stage }: Pick<NodeStatus, 'stage'>): string {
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
