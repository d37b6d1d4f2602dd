// Runs a command on many nodes at once by ssh(1), and collects their output and exit statuses.

import { spawn } from 'node:child_process';
import { FarmError, systemCode } from '../../base/errors.ts';
import { inParallel } from '../../base/in-parallel.ts';
import { installCommand } from '../../base/installed/packages.ts';
import type { Node } from '../../config/farm.ts';
import { foldNames } from '../../config/host-range.ts';
import { hostKeyOptions, type KnownHosts } from './known-hosts.ts';

export interface Login {
  readonly user: string;
  readonly knownHosts: KnownHosts;
  /** Path of the farm's own key, if it is to be offered. */
  readonly identity?: string | undefined;
  /** True if the nodes are the virtual machines of a lab. */
  readonly isInLab: boolean;
}

/** Returns the command to run for a node. */
export type NodeCall = (node: Pick<Node, 'name' | 'address'>) => {
  readonly program: 'ssh' | 'scp' | 'nsenter';
  readonly args: readonly string[];
};

/** ssh(1)'s exit status on connection failure. The remote command may return it too. */
export const unreachable = 255;

/** A node starts sshd only for its first login, which is slow while the node is busy. */
const connectTimeoutSeconds = 60;
/** An emulated PC on a busy host can need over a minute for that, above all while its agent is starting. */
const labConnectTimeoutSeconds = 300;

/** A login also starts the user's systemd, which takes a minute on a busy or emulated node. */
const keepAliveOptions = ['-o', 'ServerAliveInterval=10', '-o', 'ServerAliveCountMax=9'];

const usualKeys = ['~/.ssh/id_ed25519', '~/.ssh/id_ecdsa', '~/.ssh/id_rsa'];

/** Returns non-interactive ssh and scp options. A wrong host key is rejected. */
export function connectionOptions({ name }: Pick<Node, 'name'>, login: Login): readonly string[] {
  const { knownHosts, identity, isInLab } = login;
  // Naming a key disables ssh's defaults. `%` starts a token in ssh_config(5).
  const keys = identity === undefined ? [] : [identity.replaceAll('%', '%%'), ...usualKeys];
  const identities = keys.flatMap((path) => ['-o', `IdentityFile="${path}"`]);
  return [
    '-o',
    'BatchMode=yes',
    '-o',
    'LogLevel=ERROR',
    '-o',
    `ConnectTimeout=${isInLab ? labConnectTimeoutSeconds : connectTimeoutSeconds}`,
    ...keepAliveOptions,
    ...hostKeyOptions(name, knownHosts),
    ...identities,
  ];
}

/** The command has neither input nor a terminal. */
export function sshCall(command: readonly string[], login: Login): NodeCall {
  return (node) => ({
    program: 'ssh',
    args: ['-T', '-n', ...connectionOptions(node, login), '-l', login.user, '--', node.address, ...command],
  });
}

export type Stream = 'stdout' | 'stderr';

export interface SshLine {
  readonly stream: Stream;
  /** The line, without its line break. */
  readonly text: string;
}

export interface SshResult {
  readonly node: string;
  /**
   * Exit status of the command; 255 if ssh could not reach the node, 128 plus the signal's number if a signal ended
   * ssh.
   */
  readonly status: number;
}

/** Longer lines are split, to bound memory. */
const maxLineLength = 64 * 1024;

/** Runs the command on all nodes, streaming to `onLine`. `signal` kills all ssh processes. Throws `program.missing`. */
export function runOnNodes(
  nodes: readonly Node[],
  call: NodeCall,
  concurrency: number,
  onLine: (node: string, line: SshLine) => void,
  signal: AbortSignal,
): Promise<readonly SshResult[]> {
  return inParallel(nodes, concurrency, async (node) => ({
    node: node.name,
    status: await runOn(call(node), (line) => onLine(node.name, line), signal),
  }));
}

function runOn(
  { program, args }: ReturnType<NodeCall>,
  onLine: (line: SshLine) => void,
  signal: AbortSignal,
): Promise<number> {
  return new Promise((settle, reject) => {
    if (signal.aborted) return settle(unreachable);
    const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'] });
    const stop = (): void => void child.kill('SIGTERM');
    signal.addEventListener('abort', stop);
    const ends = (['stdout', 'stderr'] as const).map((stream) =>
      lineCutter((text) => onLine({ stream, text }), child[stream]),
    );
    child.on('error', (error) => {
      const hint = installCommand('openssh-client');
      reject(
        systemCode(error) === 'ENOENT'
          ? new FarmError('program.missing', `${program} is not installed`, hint, error)
          : error,
      );
    });
    child.on('close', (code, ended) => {
      signal.removeEventListener('abort', stop);
      for (const end of ends) end();
      settle(code ?? (ended === 'SIGTERM' ? 143 : 137));
    });
  });
}

/** Emits complete lines and returns a flush function. */
function lineCutter(onText: (text: string) => void, stream: NodeJS.ReadableStream): () => void {
  let rest = '';
  stream.setEncoding('utf8').on('data', (chunk: string) => {
    const lines = (rest + chunk).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) onText(line);
    while (rest.length > maxLineLength) {
      onText(rest.slice(0, maxLineLength));
      rest = rest.slice(maxLineLength);
    }
  });
  return () => {
    if (rest !== '') onText(rest);
  };
}

/** The whole output of a node, which is compared with that of others. */
export interface NodeOutput extends SshResult {
  readonly lines: readonly SshLine[];
}

export interface FoldedOutput {
  readonly nodes: readonly string[];
  /** The nodes with this output, such as `n[1-4]`. */
  readonly name: string;
  readonly status: number;
  readonly lines: readonly SshLine[];
}

/** Groups nodes with identical output and status, in order of first appearance. */
export function foldOutputs(outputs: readonly NodeOutput[]): readonly FoldedOutput[] {
  const groups = new Map<string, NodeOutput[]>();
  for (const output of outputs) {
    // Compare stdout and stderr separately: their interleaving is arbitrary.
    const of = (wanted: Stream): readonly string[] =>
      output.lines.flatMap(({ stream, text }) => (stream === wanted ? [text] : []));
    const key = JSON.stringify([output.status, of('stdout'), of('stderr')]);
    groups.getOrInsert(key, []).push(output);
  }
  return [...groups.values()].flatMap((group) => {
    const [first] = group;
    if (first === undefined) return [];
    const nodes = group.map(({ node }) => node);
    return [{ nodes, name: foldNames(nodes), status: first.status, lines: first.lines }];
  });
}
