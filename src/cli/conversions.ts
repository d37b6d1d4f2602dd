// Hooks for the commands that need converted data, and may run before the first start of a new server.
import { join } from 'node:path';
import type { Command } from 'commander';
import { systemClock } from '../base/clock.ts';
import type { Log } from '../base/log.ts';
import { stateDirectory } from '../config/directory.ts';
import { underLock } from '../config/edit/config-lock.ts';
import { convertTrees, oldTrees } from '../migrations/trees/convert-tree.ts';
import type { BuiltIn } from '../migrations/trees/tree-bases.ts';
import { lockServer } from '../roots/server-lock.ts';
import { farmDirectory } from './options.ts';
import { builtinOverlays } from './package.ts';
import { programFiles } from './program-files.ts';

export function builtIn(): BuiltIn {
  return { builtinOverlays, programFiles: programFiles() };
}

/** Does nothing while a server runs, since that may have the trees open. */
export async function convertTreesFirst(command: Command): Promise<void> {
  const directory = farmDirectory(command);
  if (oldTrees(directory).length === 0) return;
  // Another command that has the server's lock for this purpose must not pass for a server.
  const turn = join(stateDirectory(directory), 'conversion.lock');
  await underLock(turn, () => convertUnlessServed(directory), 'converting the private trees');
}

async function convertUnlessServed(directory: string): Promise<void> {
  const lock = await lockServer(directory, 'private trees are being converted', systemClock);
  if (lock === undefined) return;
  try {
    convertTrees(directory, builtIn(), warnOfErrors);
  } finally {
    await lock.close();
  }
}

const warnOfErrors: Log = (level, _event, { node, error, hint } = {}) => {
  if (level === 'error')
    process.stderr.write(`warning: the private tree of ${node} is not converted: ${error}\n  ${hint}\n`);
};
