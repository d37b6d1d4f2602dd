// farm cp: copies files to nodes, or from nodes into one directory per node.

import { mkdirSync, readdirSync, rmdirSync } from 'node:fs';
import { Command } from 'commander';
import { printable } from '../../base/printable.ts';
import { loadFarm } from '../../config/config.ts';
import { copyCall, nodeDirectory, readCopy } from '../../nodes/ssh/copy-files.ts';
import { type KnownHosts, withKnownHosts } from '../../nodes/ssh/known-hosts.ts';
import { withNodeAccess } from '../../nodes/ssh/reach.ts';
import { foldOutputs, type NodeOutput, runOnNodes, type SshLine, unreachable } from '../../nodes/ssh/ssh.ts';
import { chosenNodes, withExclude } from '../node-sets.ts';
import { farmDirectory } from '../options.ts';
import { report } from '../report.ts';
import {
  assertKeyLogin,
  type SshCommonOptions,
  unreachableHint,
  withAbortOnSignal,
  withSshOptions,
} from './ssh-common.ts';

interface CpOptions extends SshCommonOptions {
  readonly recursive?: boolean;
}

/** The most lines of output that are kept for a node. For an unwritable directory, scp prints one line per file. */
const maxLinesPerNode = 100;

export function cpCommand(): Command {
  const command = withExclude(
    new Command('cp').description('copy files to nodes (FILE... NODES:PATH) or from nodes (NODES:PATH... DIR)'),
  )
    .argument('<paths...>', 'sources, followed by the destination')
    .option('-r, --recursive', 'copy directories recursively');
  return withSshOptions(command)
    .option('--json', 'output as JSON')
    .action(async (args: readonly string[], options: CpOptions) => {
      const { user, parallel, recursive = false } = options;
      const directory = farmDirectory(command);
      const copy = readCopy(args, recursive);
      const farm = loadFarm(directory);
      assertKeyLogin(farm, user);
      const nodes = chosenNodes(options, [copy.nodes])(farm);
      const lines = new Map(nodes.map(({ name }): [string, SshLine[]] => [name, []]));
      const keep = (node: string, line: SshLine): void => {
        const buffered = lines.get(node);
        if (buffered !== undefined && buffered.length < maxLinesPerNode)
          buffered.push({ ...line, text: line.text.trimEnd() });
      };
      await withKnownHosts(directory, nodes, async (knownHosts) => {
        const places = copy.kind === 'from' ? nodes.map((node) => nodeDirectory(copy, node)) : [];
        const created = places.filter((place) => mkdirSync(place, { recursive: true }) !== undefined);
        const call = withNodeAccess(directory, user, knownHosts, (login) => copyCall(copy, login, recursive));
        const exits = await withAbortOnSignal((signal) => runOnNodes(nodes, call, parallel, keep, signal));
        for (const place of created) if (readdirSync(place).length === 0) rmdirSync(place);
        const outputs = exits.map((end): NodeOutput => ({ ...end, lines: lines.get(end.node) ?? [] }));
        report(options, outputs, () => printResults(outputs, knownHosts));
        if (exits.some(({ status }) => status !== 0)) process.exitCode = 1;
      });
    });
}

function printResults(outputs: readonly NodeOutput[], knownHosts: KnownHosts): void {
  for (const { name, status, lines } of foldOutputs(outputs)) {
    for (const { text } of lines) process.stderr.write(`${name}: ${printable(text)}\n`);
    if (status === 0) console.log(`${name}: copied`);
    else process.stderr.write(`${name}: copy failed or incomplete\n`);
  }
  if (outputs.some(({ status }) => status === unreachable)) process.stderr.write(unreachableHint(knownHosts));
}
