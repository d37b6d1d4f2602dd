// farm ssh: runs a command on many nodes, prefixing each output line with the node's name.

import { Command } from 'commander';
import { loadFarm } from '../../config/config.ts';
import { type KnownHosts, withKnownHosts } from '../../nodes/ssh/known-hosts.ts';
import { withNodeAccess } from '../../nodes/ssh/reach.ts';
import { foldOutputs, type NodeOutput, runOnNodes, type SshLine, sshCall, unreachable } from '../../nodes/ssh/ssh.ts';
import { chosenNodes, nodesArgument, withExclude } from '../node-sets.ts';
import { farmDirectory } from '../options.ts';
import { report } from '../report.ts';
import {
  assertKeyLogin,
  type SshCommonOptions,
  unreachableHint,
  withAbortOnSignal,
  withSshOptions,
} from './ssh-common.ts';

interface SshOptions extends SshCommonOptions {
  readonly fold?: boolean;
}

/** The most output that is kept for a node, with --fold and --json. Further output is dropped. */
const maxBufferedChars = 4 << 20;

export function sshCommand(): Command {
  const command = withExclude(
    new Command('ssh').description('run a command on nodes in parallel and exit with the highest status'),
  )
    .argument('<nodes>', nodesArgument)
    .argument('<words...>', "command for each node's shell, after --: farm ssh NODES -- COMMAND")
    .option('--fold', 'wait for all nodes and group identical output: n[1-4]: ...');
  return withSshOptions(command)
    .option('--json', 'output as JSON once all nodes have finished')
    .action(async (set: string, argv: readonly string[], options: SshOptions) => {
      const directory = farmDirectory(command);
      const farm = loadFarm(directory);
      assertKeyLogin(farm, options.user);
      const nodes = chosenNodes(options, [set])(farm);
      const buffers = new Map(nodes.map(({ name }) => [name, new OutputBuffer()]));
      const isBuffered = options.fold === true || options.json === true;
      const onLine = (node: string, line: SshLine): void =>
        isBuffered ? buffers.get(node)?.add(line) : print(node, line);
      const { ends, known } = await withKnownHosts(directory, nodes, async (knownHosts) => {
        const call = withNodeAccess(directory, options.user, knownHosts, (login) => sshCall(argv, login));
        return {
          ends: await withAbortOnSignal((signal) => runOnNodes(nodes, call, options.parallel, onLine, signal)),
          known: knownHosts,
        };
      });
      const outputs = ends.map((end): NodeOutput => ({ ...end, lines: buffers.get(end.node)?.lines ?? [] }));
      report(options, outputs, () => {
        if (options.fold === true)
          for (const { name, lines } of foldOutputs(outputs)) for (const line of lines) print(name, line);
        printFailures(outputs, known);
      });
      process.exitCode = Math.max(...ends.map(({ status }) => status));
    });
}

class OutputBuffer {
  readonly lines: SshLine[] = [];
  private size = 0;

  add(line: SshLine): void {
    if (this.size > maxBufferedChars) return;
    this.size += line.text.length + 1;
    this.lines.push(
      this.size > maxBufferedChars
        ? { stream: 'stderr', text: `(more than ${maxBufferedChars} characters: the rest is left out)` }
        : line,
    );
  }
}

function print(name: string, { stream, text }: SshLine): void {
  process[stream].write(`${name}: ${text}\n`);
}

function printFailures(outputs: readonly NodeOutput[], known: KnownHosts): void {
  const failed = foldOutputs(outputs.filter(({ status }) => status !== 0).map((output) => ({ ...output, lines: [] })));
  for (const { name, status } of failed)
    process.stderr.write(`${name}: ${status === unreachable ? 'ssh failed' : `ended with ${status}`}\n`);
  if (failed.some(({ status }) => status === unreachable)) process.stderr.write(unreachableHint(known));
}
