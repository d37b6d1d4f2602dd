// Names the running nodes whose agent has another protocol than the one that the server gives out.
import { shellWord } from '../../base/shell.ts';
import { agentProtocol } from '../../cluster/protocol.ts';
import { foldNames } from '../../config/host-range.ts';
import { isReporting, type StatusProblem } from './status.ts';
import { disruptionCheck, type NodeStatus } from './status-response.ts';

export function hasOutdatedAgent(node: NodeStatus): boolean {
  return isReporting(node) && node.agent !== undefined && node.agent.protocol !== agentProtocol;
}

/**
 * The hint reboots, since that also works for a root in RAM, and waits for the node's users, jobs and guests. Outdated
 * images come first, or the nodes would have to boot twice.
 */
export function outdatedAgentProblems(
  all: readonly NodeStatus[],
  hasOutdatedImages: boolean,
): readonly StatusProblem[] {
  const nodes = all.filter(hasOutdatedAgent).map(({ name }) => name);
  if (nodes.length === 0) return [];
  const names = foldNames(nodes);
  const restart = `farm power restart ${shellWord(names)} --when-idle`;
  return [
    {
      check: disruptionCheck,
      reason: `${names}: must be restarted, because its agent is of another version, and shares no work with restarted nodes`,
      hint: hasOutdatedImages ? `as root, run: farm image update && ${restart}` : `run: ${restart}`,
      nodes,
    },
  ];
}
