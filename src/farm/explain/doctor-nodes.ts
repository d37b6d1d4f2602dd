// Names the nodes that need somebody, with the remedy: for `farm doctor` and for the page. Pure.
import { slowLink } from '../../cluster/messages/server/report.ts';
import { foldNames } from '../config/host-range.ts';
import type { NodeStatus } from '../machines/status.ts';
import type { Finding } from './finding.ts';

export interface NodeFinding extends Finding {
  readonly nodes: readonly string[];
}

type Trouble = Pick<Finding, 'says' | 'remedy'>;

/** Minutes after which a boot that has its kernel, and does not go on, is stuck. */
const stuckMinutes = 10;

/** Returns one finding for all nodes that have the same trouble. */
export function nodeFindings(nodes: readonly NodeStatus[], now: number): readonly NodeFinding[] {
  const alike = new Map<string, Trouble & { readonly nodes: string[] }>();
  for (const node of nodes) {
    const trouble = troubleOf(node, now);
    if (trouble === undefined) continue;
    const group = alike.get(trouble.says) ?? { ...trouble, nodes: [] };
    group.nodes.push(node.name);
    alike.set(trouble.says, group);
  }
  return [...alike.values()].map((group) => ({ ...group, check: 'nodes', state: 'warn', says: `${foldNames(group.nodes)}: ${group.says}` }));
}

function troubleOf({ stage, detail = '', since = 0, agent }: NodeStatus, now: number): Trouble | undefined {
  if (stage === 'silent')
    return { says: 'no more reports, and no shutdown', remedy: 'look at the network cable and the power; a frozen PC needs its reset button' };
  if (stage === 'failed') return { says: `the boot has failed: ${detail}`, remedy: 'the screen of the PC says more' };
  if ((stage === 'kernel' || stage === 'root') && now - since > stuckMinutes * 60_000) {
    const likely = stage === 'kernel' ? 'the image may lack the driver or the firmware of its network card' : 'a firewall may close the NFS port';
    return { says: `the boot has stood at the stage ${stage} for more than ${stuckMinutes} minutes`, remedy: `look at the screen of the PC: ${likely}` };
  }
  if (stage !== 'up' || agent === undefined) return undefined;
  const [unit, ...more] = agent.failedUnits ?? [];
  if (unit !== undefined) return { says: `failed units: ${[unit, ...more].join(', ')}`, remedy: `on the node: systemctl status ${unit}` };
  const slow = slowLink(agent);
  return slow === undefined ? undefined : { says: slow, remedy: 'if card and switch can do a gigabit, try another cable or another port' };
}
