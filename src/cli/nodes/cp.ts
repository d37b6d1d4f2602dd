// farm cp: copies files to many nodes, or from many nodes into a directory for each.
import { mkdirSync, readdirSync, rmdirSync } from 'node:fs';
import { Command } from 'commander';
import { loadFarm } from '../../farm/config/config.ts';
import { copyCall, nodeDirectory, readCopy } from '../../farm/ssh/copy-files.ts';
import { type KnownHosts, withKnownHosts } from '../../farm/ssh/known-hosts.ts';
import { reachingCall } from '../../farm/ssh/reach.ts';
import { foldOutputs, type NodeOutput, runOnNodes, type SshLine, unreachable } from '../../farm/ssh/ssh.ts';
import { chosenNodes, withExclude } from '../node-sets.ts';
import { farmDirectory } from '../options.ts';
import { printable } from '../text.ts';
import { type ReachOptions, unreachedAdvice, untilEnded, withLogin } from './reach-nodes.ts';

interface CpOptions extends ReachOptions {
  readonly recursive?: boolean;
}

/** Lines of scp that are kept for each node: a directory that cannot be written has one for each file. */
const linesMax = 100;

export function cpCommand(): Command {
  const command = withExclude(new Command('cp').description('copy files to nodes, farm cp FILE... NODES:PATH, or from them, farm cp NODES:PATH... DIR'))
    .argument('<paths...>', 'the sources, and then the target')
    .option('-r, --recursive', 'also directories, with all that is in them');
  return withLogin(command)
    .option('--json', 'for programs')
    .action(async (words: readonly string[], options: CpOptions) => {
      const { user, parallel, recursive = false } = options;
      const directory = farmDirectory(command);
      const copy = readCopy(words, recursive);
      const nodes = chosenNodes(options, [copy.nodes])(loadFarm(directory));
      const lines = new Map(nodes.map(({ name }): [string, SshLine[]] => [name, []]));
      const keep = (node: string, line: SshLine): void => {
        const kept = lines.get(node);
        if (kept !== undefined && kept.length < linesMax) kept.push({ ...line, text: line.text.trimEnd() });
      };
      await withKnownHosts(directory, nodes, async (knownHosts) => {
        const places = copy.kind === 'from' ? nodes.map((node) => nodeDirectory(copy, node)) : [];
        const made = places.filter((place) => mkdirSync(place, { recursive: true }) !== undefined);
        const call = reachingCall(directory, user, knownHosts, (login) => copyCall(copy, login, recursive));
        const ends = await untilEnded((signal) => runOnNodes(nodes, call, parallel, keep, signal));
        for (const place of made) if (readdirSync(place).length === 0) rmdirSync(place);
        const outputs = ends.map((end): NodeOutput => ({ ...end, lines: lines.get(end.node) ?? [] }));
        if (options.json === true) console.log(JSON.stringify(outputs, undefined, 2));
        else tell(outputs, knownHosts);
        if (ends.some(({ status }) => status !== 0)) process.exitCode = 1;
      });
    });
}

function tell(outputs: readonly NodeOutput[], knownHosts: KnownHosts): void {
  for (const { name, status, lines } of foldOutputs(outputs)) {
    for (const { text } of lines) process.stderr.write(`${name}: ${printable(text)}\n`);
    if (status === 0) console.log(`${name}: copied`);
    else process.stderr.write(`${name}: not copied, or not all\n`);
  }
  if (outputs.some(({ status }) => status === unreachable)) process.stderr.write(unreachedAdvice(knownHosts));
}
