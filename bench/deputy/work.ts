// Starts and moves the programs of bench:deputy.
import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';
import { agentDirectory } from '../../src/cli/package.ts';
import { Mover, type Network, type Side } from '../../test/support/deputy/moves.ts';

export const benchDirectory = join(agentDirectory, '../../bench/deputy');

export function startWork(side: Side, ...words: readonly string[]) {
  const [program = '', ...args] = [...side.enter, '/usr/bin/python3', join(benchDirectory, 'work.py'), ...words];
  return spawn(program, args, { stdio: ['pipe', 'pipe', 'inherit'] });
}

export function moverOf(child: ChildProcess, top: string, network: Network): Mover {
  return new Mover(join(agentDirectory, 'farm-deputy'), top, child.pid ?? 0, network);
}
