// farm ssh: runs one command on many nodes, and prints each node's name before its lines.
import { Command } from 'commander';
import { loadFarm } from '../../farm/config/config.ts';
import { type KnownHosts, withKnownHosts } from '../../farm/ssh/known-hosts.ts';
import { reachingCall } from '../../farm/ssh/reach.ts';
import { foldOutputs, type NodeOutput, runOnNodes, type SshLine, sshCall, unreachable } from '../../farm/ssh/ssh.ts';
import { chosenNodes, nodesArgument, withExclude } from '../node-sets.ts';
import { farmDirectory } from '../options.ts';
import { type ReachOptions, unreachedAdvice, untilEnded, withLogin } from './reach-nodes.ts';

interface SshOptions extends ReachOptions {
  readonly fold?: boolean;
}

/** Characters of output that are kept for each node with --fold and --json, until all nodes are done; the rest is left out. */
const heldMax = 4 << 20;

export function sshCommand(): Command {
  const command = withExclude(new Command('ssh').description('run a command on nodes at once, farm ssh NODES -- COMMAND; ends with the largest status'))
    .argument('<nodes>', nodesArgument)
    .argument('<words...>', "the command, behind -- ; each node's shell reads it")
    .option('--fold', 'wait for all, and print equal output once: n[1-4]: ...');
  return withLogin(command)
    .option('--json', 'for programs: what each said, when all are done')
    .action(async (set: string, words: readonly string[], options: SshOptions) => {
      const directory = farmDirectory(command);
      const nodes = chosenNodes(options, [set])(loadFarm(directory));
      const held = new Map(nodes.map(({ name }) => [name, new Held()]));
      const isHeld = options.fold === true || options.json === true;
      const onLine = (node: string, line: SshLine): void => (isHeld ? held.get(node)?.add(line) : print(node, line));
      const { ends, known } = await withKnownHosts(directory, nodes, async (knownHosts) => {
        const call = reachingCall(directory, options.user, knownHosts, (login) => sshCall(words, login));
        return { ends: await untilEnded((signal) => runOnNodes(nodes, call, options.parallel, onLine, signal)), known: knownHosts };
      });
      const outputs = ends.map((end): NodeOutput => ({ ...end, lines: held.get(end.node)?.lines ?? [] }));
      if (options.json === true) console.log(JSON.stringify(outputs, undefined, 2));
      else if (options.fold === true) for (const { name, lines } of foldOutputs(outputs)) for (const line of lines) print(name, line);
      if (options.json !== true) tellFailures(outputs, known);
      process.exitCode = Math.max(...ends.map(({ status }) => status));
    });
}

class Held {
  readonly lines: SshLine[] = [];
  private size = 0;

  add(line: SshLine): void {
    if (this.size > heldMax) return;
    this.size += line.text.length + 1;
    this.lines.push(this.size > heldMax ? { stream: 'stderr', text: `(more than ${heldMax} characters: the rest is left out)` } : line);
  }
}

function print(name: string, { stream, text }: SshLine): void {
  process[stream].write(`${name}: ${text}\n`);
}

function tellFailures(outputs: readonly NodeOutput[], known: KnownHosts): void {
  const failed = foldOutputs(outputs.filter(({ status }) => status !== 0).map((output) => ({ ...output, lines: [] })));
  for (const { name, status } of failed) process.stderr.write(`${name}: ${status === unreachable ? 'ssh failed' : `ended with ${status}`}\n`);
  if (failed.some(({ status }) => status === unreachable)) process.stderr.write(unreachedAdvice(known));
}
