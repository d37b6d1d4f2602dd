// farm power: switches nodes on and off from the server, by Wake-on-LAN, IPMI or Redfish.
import { Argument, Command } from 'commander';
import { mac } from '../../base/addresses.ts';
import { FarmError } from '../../base/errors.ts';
import { loadFarm } from '../../farm/config/config.ts';
import { cardsOf } from '../../farm/config/farm.ts';
import { readKey } from '../../farm/edit/key-file.ts';
import { askAgent } from '../../farm/jobs/agent-call.ts';
import { nodesKey } from '../../farm/published/values.ts';
import { orderPower, type PowerResult } from '../../power/power.ts';
import { fetchStatus } from '../farm-status.ts';
import { chosenNodes, type ExcludeOption, nodesArgument, withExclude } from '../node-sets.ts';
import { farmDirectory } from '../options.ts';
import { table } from '../text.ts';

interface PowerOptions extends ExcludeOption {
  readonly soft?: boolean;
  readonly json?: boolean;
}

const orders = ['on', 'off', 'cycle', 'restart', 'status'] as const;

/** Milliseconds that an agent has for its answer. */
const agentPatience = 30_000;

export function powerCommand(): Command {
  return withExclude(new Command('power').description('switch nodes on and off: Wake-on-LAN, IPMI or Redfish, as `power` of farm.yaml says'))
    .addArgument(new Argument('<order>', 'what to do; restart asks the operating system').choices(orders))
    .argument('<nodes...>', nodesArgument)
    .option('--soft', 'with off: ask the operating system to shut down')
    .option('--json', 'for programs')
    .action(async (word: (typeof orders)[number], sets: string[], options: PowerOptions, command: Command) => {
      if (options.soft === true && word !== 'off') throw new FarmError('usage', '--soft is for off only', 'farm power off NODES --soft');
      const order = options.soft === true ? 'shutdown' : word;
      const directory = farmDirectory(command);
      const nodes = chosenNodes(options, sets)(loadFarm(directory));
      const status = new Map((await fetchStatus(directory)).nodes.map((node) => [node.name, node]));
      const results = await orderPower(nodes, order, directory, (node) => {
        const { mac: last, stage } = status.get(node.name) ?? {};
        return {
          cards: node.mac === undefined && last !== undefined ? [mac(last)] : cardsOf(node),
          reports: stage === 'agent' || stage === 'up',
          tellAgent: (program) => askAgent(node, nodesKey(readKey(directory)), { ask: 'power', program }, agentPatience),
        };
      });
      if (options.json === true) console.log(JSON.stringify(results, undefined, 2));
      else tell(results);
      if (results.some(({ outcome }) => outcome.kind === 'failed')) process.exitCode = 1;
    });
}

/** Prints what was done to standard output, and failures to standard error; a remedy that several nodes share is printed once. */
function tell(results: readonly PowerResult[]): void {
  process.stdout.write(table(results.flatMap(({ node, by, outcome }) => (outcome.kind === 'failed' ? [] : [[node, by, ...wordsOf(outcome)]]))));
  const remedies = new Set<string>();
  for (const { node, outcome } of results) {
    if (outcome.kind !== 'failed') continue;
    process.stderr.write(`${node}: ${outcome.reason}\n`);
    if (outcome.remedy !== undefined) remedies.add(outcome.remedy);
  }
  for (const remedy of remedies) process.stderr.write(`  ${remedy}\n`);
}

function wordsOf(outcome: Exclude<PowerResult['outcome'], { kind: 'failed' }>): readonly string[] {
  return outcome.kind === 'told' ? ['told', outcome.detail] : [outcome.state, outcome.detail ?? ''];
}
