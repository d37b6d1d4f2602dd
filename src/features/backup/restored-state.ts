// Prepares a restored farm's state for its server and any nodes that are still running.
import { lstatSync, readdirSync, renameSync, rmSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage, hasCode, unlessError } from '../../base/errors.ts';
import { listDirectory } from '../../base/files/list-directory.ts';
import { removeTree } from '../../base/files/remove-tree.ts';
import {
  allSharedDirectory,
  backupDirectory,
  heldDirectory,
  privateDirectory,
  stateDirectory,
} from '../../config/directory.ts';
import { migrate } from '../../migrations/migrate.ts';
import { privateTrees } from '../../roots/private-directories.ts';
import { type Identity, identityOf } from '../../vfs/disk/object.ts';
import { renumber } from '../../vfs/disk/renumber.ts';
import { skipIdsAfterRestore } from '../../vfs/private/skip-numbers.ts';
import { seenFile } from './back-up.ts';
import { missingCodes, readInventory } from './file-inventory.ts';
import { installCopiedTargets } from './linked-parts.ts';

/** Prepares the state in `farm` before a server starts. Returns a message per damaged part. Throws `format.unknown`. */
export async function prepareState(farm: string): Promise<readonly string[]> {
  installCopiedTargets(farm);
  installHeldFiles(heldDirectory(farm), stateDirectory(farm));
  const errors: string[] = [];
  try {
    migrate(farm);
  } catch (error) {
    // The rest would damage the journals of a newer format.
    if (hasCode(error, ['format.unknown'])) throw error;
    errors.push(`the conversion to this version's format: ${errorMessage(error)}`);
  }
  for (const node of privateTrees(farm)) {
    await skipIdsAfterRestore(privateDirectory(farm, node)).catch((error: unknown) =>
      errors.push(`what ${node} has written: ${errorMessage(error)}`),
    );
  }
  const numbers = join(stateDirectory(farm), 'shared');
  for (const name of listDirectory(numbers)) {
    const path = decodeURIComponent(name);
    await renumber(join(numbers, name), identitiesOf(farm, path)).catch((error: unknown) =>
      errors.push(`the file handles of /${path}: ${errorMessage(error)}`),
    );
  }
  // biome-ignore lint/plugin/recursiveDeletion: it has exactly a name that farm gives in this place
  removeTree(heldDirectory(farm));
  rmSync(join(backupDirectory(farm), seenFile), { force: true });
  return errors;
}

/** Moves held files into place and truncates each to its size at backup time, which is its name's suffix. */
export function installHeldFiles(held: string, state: string): void {
  for (const entry of readdirSync(held, { withFileTypes: true })) {
    const from = join(held, entry.name);
    if (entry.isDirectory()) {
      installHeldFiles(from, join(state, entry.name));
      continue;
    }
    const [, name = '', size = ''] = /^(.*)\.(\d+)$/.exec(entry.name) ?? [];
    if (statSync(from).size > Number(size)) truncateSync(from, Number(size));
    renameSync(from, join(state, name));
  }
}

/** Maps backup-time identities of a shared path's objects to their current ones. */
function identitiesOf(farm: string, path: string): ReadonlyMap<Identity, Identity> {
  const identities = new Map<Identity, Identity>();
  const top = Buffer.from(`${allSharedDirectory(farm)}/`);
  for (const { path: at, identity } of readInventory(join(backupDirectory(farm), seenFile))) {
    if (at !== path && !at.startsWith(`${path}/`)) continue;
    const stat = unlessError(missingCodes, () =>
      lstatSync(Buffer.concat([top, Buffer.from(at, 'latin1')]), { bigint: true }),
    );
    if (stat !== undefined) identities.set(identity, identityOf(stat));
  }
  return identities;
}
