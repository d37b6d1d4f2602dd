// Turns a node's status into the facts that the rules need. Pure.
import type { BootAction } from '../../boot/plan.ts';
import type { TrialOutcome } from '../../nodes/images/boot-versions.ts';
import type { NodeStatus } from '../../nodes/machines/status-response.ts';
import { usesOf } from '../../nodes/machines/use.ts';
import type { NodeView, Situation } from './rollout.ts';

/** A roll-out waits this long for a node that has begun to boot. A stuck boot must not hold it up for ever. */
const bootingMs = 5 * 60_000;

/** An agent whose root is on NFS may need this long to report again after a restart of the server. */
const silenceMs = 2 * 60_000;

export interface NodeFacts {
  readonly status: NodeStatus;
  readonly profile: string;
  readonly action: BootAction;
  readonly trial: TrialOutcome | undefined;
}

type Times = Pick<Situation, 'now' | 'servingSince'>;

export function viewOf({ status, profile, action, trial }: NodeFacts, times: Times): NodeView {
  const { name, stage, agent, queue } = status;
  const presence = presenceOf(status, times);
  const uses = usesOf(status);
  return {
    name,
    profile,
    presence,
    stage,
    running: agent?.image,
    uptime: agent?.uptime ?? 0,
    failedUnits: agent?.failedUnits ?? [],
    uses,
    exemption: exemptionOf(status, presence, action),
    queue,
    trial,
  };
}

function presenceOf(status: NodeStatus, { now, servingSince }: Times): NodeView['presence'] {
  const { stage, agent, since = 0, lastSeen = 0 } = status;
  const comingUntil = (time: number): NodeView['presence'] => (now < time ? 'coming' : 'off');
  switch (stage) {
    case 'up':
      // The server remembers stages across its restarts, but not reports.
      if (agent === undefined) return comingUntil(servingSince + silenceMs);
      return agent.system === 'stopping' ? 'coming' : 'up';
    case 'silent':
      return comingUntil(Math.max(lastSeen, servingSince) + silenceMs);
    case 'kernel':
    case 'root':
    case 'agent':
      return comingUntil(since + bootingMs);
    default:
      return 'off';
  }
}

function exemptionOf(
  { stage, agent }: NodeStatus,
  presence: NodeView['presence'],
  action: BootAction,
): string | undefined {
  // A restart would start the node's own system, or even reinstall it.
  if (action !== 'default') return `its boot action is ${action}`;
  if (stage === 'up' && presence === 'off') return 'it has no agent';
  if (presence !== 'up') return undefined;
  return agent?.image === undefined ? 'it does not report which version it runs' : undefined;
}
