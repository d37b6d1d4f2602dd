// farm top: shows mosmon's screen on the server, from the reports of the nodes.
import { Command } from 'commander';
import { firstView } from '../../cluster/monitor.ts';
import { watch } from '../../cluster/monitor-terminal.ts';
import { monitorNode } from '../../farm/machines/cluster-view.ts';
import type { NodeStatus } from '../../farm/machines/status.ts';
import { fetchStatus } from '../farm-status.ts';
import { farmDirectory } from '../options.ts';

export function topCommand(): Command {
  return new Command('top').description('watch the load of the nodes; h shows the keys').action(async (_options: unknown, command: Command) => {
    const directory = farmDirectory(command);
    const nodes = async () => (await fetchStatus(directory)).nodes.map((node) => monitorNode(node.id, node.cluster, reports(node)));
    await watch({ view: { ...firstView, dead: true, totals: true }, nodes, input: process.stdin, output: process.stdout });
  });
}

function reports({ stage }: NodeStatus): boolean {
  return stage === 'agent' || stage === 'up';
}
