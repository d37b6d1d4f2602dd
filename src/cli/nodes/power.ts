// farm power: switches nodes on and off from the server, by Wake-on-LAN, IPMI or Redfish.

import { Argument, Command } from 'commander';
import { FarmError } from '../../base/errors.ts';
import { loadFarm } from '../../config/config.ts';
import { readKey } from '../../config/edit/key-file.ts';
import type { Farm, Node } from '../../config/farm.ts';
import { observeNode } from '../../nodes/jobs/observed-node.ts';
import { reportSwitchedOff } from '../../nodes/machines/switched-off.ts';
import type { PowerCommand } from '../../power/command.ts';
import { type PowerResult, runPowerCommand } from '../../power/power.ts';
import { fetchStatus } from '../farm-status.ts';
import { continueInLabNetwork } from '../lab/enter-network.ts';
import { chosenNodes, type ExcludeOption, nodesArgument, withExclude } from '../node-sets.ts';
import { farmDirectory, numberArgument } from '../options.ts';
import { report } from '../report.ts';
import { table } from '../text.ts';
import { powerIdleNodes } from './power-when-idle.ts';

interface PowerOptions extends ExcludeOption {
  readonly soft?: boolean;
  readonly whenIdle?: boolean;
  readonly ifIdle?: boolean;
  /** In seconds. */
  readonly interval?: number;
  readonly json?: boolean;
}

const powerActions = ['on', 'off', 'cycle', 'restart', 'status'] as const;

export function powerCommand(): Command {
  return withExclude(
    new Command('power').description('control node power by Wake-on-LAN, IPMI or Redfish (`power` in farm.yaml)'),
  )
    .addArgument(
      new Argument('<order>', 'power action; restart reboots through the operating system').choices(powerActions),
    )
    .argument('<nodes...>', nodesArgument)
    .option('--soft', 'with off: shut down gracefully')
    .option('--when-idle', 'with off or restart: wait until each node is idle, and interrupt nobody')
    .option('--if-idle', 'like --when-idle, but leave the nodes that are in use now')
    .option(
      '--interval <seconds>',
      'with on or cycle: the time between two machines (default: 1)',
      numberArgument(0, 600),
    )
    .option('--json', 'output as JSON')
    .action(async (action: (typeof powerActions)[number], sets: string[], options: PowerOptions, command: Command) => {
      checkOptions(action, options);
      const sparesUsers = options.whenIdle === true || options.ifIdle === true;
      continueInLabNetwork(farmDirectory(command));
      const farm = loadFarm(farmDirectory(command));
      const nodes = chosenNodes(options, sets)(farm);
      const order = options.soft === true ? 'shutdown' : action;
      const results = sparesUsers
        ? await powerIdleNodes(farm, nodes, action === 'off' ? 'poweroff' : 'reboot', options.whenIdle === true)
        : await powerNodes(farm, nodes, order, options);
      report(options, results, printResults);
      if (results.some(({ outcome }) => outcome.kind === 'failed')) process.exitCode = 1;
      if (order === 'off' && !sparesUsers) await reportSwitchedOff(farm.directory, results);
    });
}

function checkOptions(action: (typeof powerActions)[number], options: PowerOptions): void {
  if (options.soft === true && action !== 'off')
    throw new FarmError('usage', '--soft works only with the action off', 'for example: farm power off NODES --soft');
  if ((options.whenIdle === true || options.ifIdle === true) && action !== 'off' && action !== 'restart')
    throw new FarmError(
      'usage',
      '--when-idle and --if-idle work only with the actions off and restart',
      'for example: farm power restart NODES --when-idle',
    );
  if (options.interval !== undefined && action !== 'on' && action !== 'cycle')
    throw new FarmError(
      'usage',
      '--interval works only with the actions on and cycle',
      'for example: farm power on all --interval 5',
    );
}

async function powerNodes(
  farm: Farm,
  nodes: readonly Node[],
  order: PowerCommand | 'restart',
  { interval }: PowerOptions,
): Promise<readonly PowerResult[]> {
  const { directory } = farm;
  // The server's policy counts, since a change of it in farm.yaml waits for this very command.
  const { nodes: statuses, trust = farm.trust } = await fetchStatus(directory);
  const status = new Map(statuses.map((node) => [node.name, node]));
  const observe = (node: Node) => observeNode(node, status.get(node.name), () => ({ key: readKey(directory), trust }));
  return runPowerCommand(nodes, order, directory, observe, { intervalMs: interval && interval * 1000 });
}

/** Prints results to stdout and failures to stderr, each distinct hint once. */
function printResults(results: readonly PowerResult[]): void {
  process.stdout.write(
    table(
      results.flatMap(({ node, by, outcome }) =>
        outcome.kind === 'failed' ? [] : [[node, by, ...outcomeCells(outcome)]],
      ),
    ),
  );
  const hints = new Set<string>();
  for (const { node, outcome } of results) {
    if (outcome.kind !== 'failed') continue;
    process.stderr.write(`${node}: ${outcome.reason}\n`);
    if (outcome.remedy !== undefined) hints.add(outcome.remedy);
  }
  for (const hint of hints) process.stderr.write(`  ${hint}\n`);
}

function outcomeCells(outcome: Exclude<PowerResult['outcome'], { kind: 'failed' }>): readonly string[] {
  return outcome.kind === 'told' ? ['told', outcome.detail] : [outcome.state, outcome.detail ?? ''];
}
