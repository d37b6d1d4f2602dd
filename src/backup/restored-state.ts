// Makes the state of a restored farm ready for its server, and for nodes that still run.
import { lstatSync, readdirSync, renameSync, rmSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { sentence } from '../base/errors.ts';
import { listDirectory } from '../base/list-directory.ts';
import { allSharedDirectory, backupDirectory, heldDirectory, privateDirectory, stateDirectory } from '../farm/config/directory.ts';
import { privateTrees } from '../farm/roots/private-directories.ts';
import { type Identity, identityOf } from '../tree/disk/object.ts';
import { renumber } from '../tree/disk/renumber.ts';
import { skipNumbers } from '../tree/private/skip-numbers.ts';
import { seenFile } from './back-up.ts';
import { readSeen } from './seen-files.ts';

/** Prepares the state in `farm`, which nobody serves yet. Returns a sentence for each part that is damaged; the others are ready. */
export async function prepareState(farm: string): Promise<readonly string[]> {
  placeHeld(heldDirectory(farm), stateDirectory(farm));
  const faults: string[] = [];
  for (const node of privateTrees(farm)) {
    await skipNumbers(privateDirectory(farm, node)).catch((error: unknown) => faults.push(`what ${node} has written: ${sentence(error)}`));
  }
  const numbers = join(stateDirectory(farm), 'shared');
  for (const name of listDirectory(numbers)) {
    const path = decodeURIComponent(name);
    await renumber(join(numbers, name), identitiesOf(farm, path)).catch((error: unknown) => faults.push(`the file handles of /${path}: ${sentence(error)}`));
  }
  rmSync(heldDirectory(farm), { recursive: true, force: true });
  rmSync(join(backupDirectory(farm), seenFile), { force: true });
  return faults;
}

/** Puts the files of the backup's moment in their places, and cuts off what was written to them after it. Their names end with their sizes. */
export function placeHeld(held: string, state: string): void {
  for (const entry of readdirSync(held, { withFileTypes: true })) {
    const from = join(held, entry.name);
    if (entry.isDirectory()) {
      placeHeld(from, join(state, entry.name));
      continue;
    }
    const [, name = '', size = ''] = /^(.*)\.(\d+)$/.exec(entry.name) ?? [];
    if (statSync(from).size > Number(size)) truncateSync(from, Number(size));
    renameSync(from, join(state, name));
  }
}

/** Returns the present identities of the objects in a shared path, by those that they had when the backup was made. */
function identitiesOf(farm: string, path: string): ReadonlyMap<Identity, Identity> {
  const identities = new Map<Identity, Identity>();
  const top = Buffer.from(`${allSharedDirectory(farm)}/`);
  for (const { path: at, identity } of readSeen(join(backupDirectory(farm), seenFile))) {
    if (at !== path && !at.startsWith(`${path}/`)) continue;
    const stat = lstatSync(Buffer.concat([top, Buffer.from(at, 'latin1')]), { bigint: true, throwIfNoEntry: false });
    if (stat !== undefined) identities.set(identity, identityOf(stat));
  }
  return identities;
}
