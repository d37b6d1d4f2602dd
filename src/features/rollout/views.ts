// Turns a node's status into the facts that the rules need, and adds the roll-outs' reservations to it. Pure.
import type { BootAction } from '../../boot/plan.ts';
import type { TrialOutcome } from '../../nodes/images/next-boot.ts';
import type { AgentSummary, NodeStatus } from '../../nodes/machines/status-response.ts';
import { usesOf } from '../../nodes/machines/use.ts';
import { type NodeView, type Rollout, turnOf } from './rollout.ts';
import { isReserved } from './rules.ts';

/** A boot that takes longer than this is stuck. */
const bootingMs = 5 * 60_000;

/** An agent whose root is on NFS may need this long to report again after a restart of the server. */
const reconnectMs = 2 * 60_000;

/** An agent also says `leaving` when it is only restarted, and systemd starts the next one within this time. */
const agentRestartMs = 60_000;

/** A node that has not been heard for this long is left out by name, so that a broken PC holds up no roll-out for ever. */
const goneMs = 24 * 3_600_000;

export interface NodeFacts {
  readonly status: NodeStatus;
  readonly profile: string;
  readonly action: BootAction;
  readonly trial: TrialOutcome | undefined;
  /** The image that farm.yaml names for the node, if that is not built. */
  readonly missingImage?: string | undefined;
}

interface Times {
  /** The wall-clock time, which the status's times follow. */
  readonly now: number;
  /** The time since the start of the server. */
  readonly servingMs: number;
}

export function viewOf({ status, profile, action, trial, missingImage }: NodeFacts, times: Times): NodeView {
  const { name, stage, agent, queue } = status;
  const presence = presenceOf(status, times);
  return {
    name,
    profile,
    presence,
    stage,
    running: agent?.image,
    uptime: agent?.uptime ?? 0,
    failedUnits: agent?.failedUnits ?? [],
    uses: usesOf(status),
    // A restart would start the node's own system, or even reinstall it.
    exemption: action === 'default' ? exemptionOf(status, presence, times) : `its boot action is ${action}`,
    hindrance: missingImage === undefined ? undefined : `its image ${missingImage} is not built`,
    queue,
    trial,
  };
}

function presenceOf({ stage, agent, since = 0, hasLostPower }: NodeStatus, { now }: Times): NodeView['presence'] {
  const isRecent = now - since < bootingMs;
  switch (stage) {
    case 'off':
      return 'off';
    case 'leaving':
      // Only the word of a BMC says whether the power is lost.
      return hasLostPower === undefined && now - since < agentRestartMs ? 'leaving' : 'off';
    case 'up':
    case 'agent':
      // The server remembers stages across its restarts, but not reports.
      if (agent === undefined) return 'unknown';
      if (agent.system === 'stopping') return 'coming';
      if (stage === 'up') return knowsItsUnits(agent) ? 'up' : 'stuck';
      return isRecent ? 'coming' : 'stuck';
    case 'silent':
      return 'unknown';
    default:
      return isRecent ? 'coming' : 'unknown';
  }
}

/** An agent stays `up`, and lists no failed unit, when its init has ceased to answer. */
function knowsItsUnits({ system, failedUnits = [] }: AgentSummary): boolean {
  return system === 'running' || failedUnits.length > 0;
}

function exemptionOf(
  { stage, agent, lastSeen = 0 }: NodeStatus,
  presence: NodeView['presence'],
  { now, servingMs }: Times,
): string | undefined {
  if (presence === 'up' || presence === 'stuck')
    return agent?.image === undefined ? 'it does not report which version it runs' : undefined;
  if (presence !== 'unknown' || servingMs < reconnectMs) return undefined;
  if (stage === 'up') return 'it has no agent';
  // Such a PC runs no version: it has gone on to its own disk, or waits for somebody.
  if (['dhcp', 'loader', 'menu', 'failed'].includes(stage)) return `its last boot has ended at the stage ${stage}`;
  return now - lastSeen < goneMs ? undefined : 'it has not been heard for a day';
}

/** Marks the nodes that Slurm must drain, and that nothing else may switch. */
export function withReservations(statuses: readonly NodeStatus[], rollouts: readonly Rollout[]): readonly NodeStatus[] {
  return statuses.map((status) => {
    // A node that has been given another image has turns in the roll-outs of both.
    const [turn] = rollouts.flatMap((rollout) => {
      const own = turnOf(rollout, status.name);
      return own !== undefined && isReserved(rollout, own, status.agent?.image) ? own : [];
    });
    if (turn === undefined) return status;
    const reason = turn.step === 'failed' ? 'has failed with a new image' : 'restarts with a new image';
    return { ...status, reserved: { since: turn.since, reason, isRestarting: turn.step === 'restarting' } };
  });
}
