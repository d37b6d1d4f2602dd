// The parts that farm ssh and farm cp have in common: their options, the signals that end them, and the advice after a failure.
import type { Command } from 'commander';
import type { KnownHosts } from '../../farm/ssh/known-hosts.ts';
import type { ExcludeOption } from '../node-sets.ts';
import { numberArgument } from '../options.ts';

export interface ReachOptions extends ExcludeOption {
  readonly user: string;
  readonly parallel: number;
  readonly json?: boolean;
}

export function withLogin(command: Command): Command {
  return command.option('-l, --user <name>', 'log in as', 'root').option('--parallel <number>', 'so many at once', numberArgument(1, 1024), 32);
}

/** Runs `act` with a signal that aborts when this process is told to end. */
export async function untilEnded<Result>(act: (signal: AbortSignal) => Promise<Result>): Promise<Result> {
  const stop = new AbortController();
  const abort = (): void => stop.abort();
  const signals = ['SIGTERM', 'SIGINT', 'SIGHUP'] as const;
  for (const signal of signals) process.once(signal, abort);
  try {
    return await act(stop.signal);
  } finally {
    for (const signal of signals) process.off(signal, abort);
  }
}

/** Returns the lines that say what to look at if ssh has not reached a node. */
export function unreachedAdvice(known: KnownHosts): string {
  const keys = known.kind === 'unknown' ? `  ssh has to know the node's host key itself, because ${known.why}\n` : '';
  return `  is the node up? farm status; has its image openssh-server, and is your key in \`ssh_keys\` of farm.yaml?\n${keys}`;
}
