// farm top: shows mosmon's screen on the server, from the reports of the nodes.
import { Command } from 'commander';
import { defaultMonitorView } from '../../cluster/monitor.ts';
import { watch } from '../../cluster/monitor-terminal.ts';
import { monitorNode } from '../../farm/machines/cluster-view.ts';
import { isReporting } from '../../farm/machines/status.ts';
import { fetchStatus } from '../farm-status.ts';
import { farmDirectory } from '../options.ts';

export function topCommand(): Command {
  return new Command('top')
    .description('monitor node load interactively (h for help)')
    .action(async (_options: unknown, command: Command) => {
      const directory = farmDirectory(command);
      let isServing = true;
      const nodes = async () => {
        const status = await fetchStatus(directory);
        isServing = status.serving;
        return status.nodes.map((node) => monitorNode(node.id, node.cluster, isReporting(node)));
      };
      await watch({
        view: { ...defaultMonitorView, dead: true, totals: true },
        nodes,
        input: process.stdin,
        output: process.stdout,
      });
      if (!isServing) process.stderr.write('farm serve is not running, so no node can report\n');
    });
}
