// Creates, recognizes and resets the farm of `farm demo`. Every version has given it the same settings. They identify
// it better than a marker file, which would stay when somebody turns the demo into a real farm.
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Clock } from '../../base/clock.ts';
import { FarmError } from '../../base/errors.ts';
import { listDirectory } from '../../base/files/list-directory.ts';
import { truePath } from '../../base/files/mounts.ts';
import { refuseMounts } from '../../base/files/remove-tree.ts';
import { printable } from '../../base/printable.ts';
import { loadFarm } from '../../config/config.ts';
import {
  allSharedDirectory,
  configFile,
  privateDirectory,
  standbyStore,
  stateDirectory,
} from '../../config/directory.ts';
import { initFarm } from '../../config/edit/init-farm.ts';
import type { Farm } from '../../config/farm.ts';
import { isHeld } from '../../roots/backup-hold.ts';
import { privateTrees, removePrivate } from '../../roots/private-directories.ts';
import { lockServer } from '../../roots/server-lock.ts';
import { labMacPrefix } from './bring-up.ts';

const settings = { name: 'demo', interface: 'farm0', address: '10.11.0.1/24', range: '10.11.0.11-10.11.0.250' };

/** Creates the demo's farm unless it exists. Throws `demo.foreign`, and changes nothing, if another farm is there. */
export function openDemoFarm(directory: string): void {
  const isNew = !existsSync(join(directory, configFile));
  const why = isNew ? whyOccupied(directory) : whyForeign(loadFarm(directory));
  if (why !== undefined)
    throw new FarmError(
      'demo.foreign',
      printable(`${directory} is not the demo's own farm: ${why}`),
      'nothing was changed; name a new directory with --directory, or boot a farm of your own with: farm lab up',
    );
  // The demo's network is private, and it is there to show migration.
  if (isNew) initFarm(directory, { ...settings, migrate: true, switches: { console_login: true, sealed: false } }, []);
}

/** A standby has no farm.yaml, and a farm may have lost it. An interrupted demo leaves only keys and its format. */
function whyOccupied(directory: string): string | undefined {
  const state = listDirectory(stateDirectory(directory)).filter((name) => !/^((\w+-)?key|format)\b/.test(name));
  const parts = [standbyStore(''), allSharedDirectory(''), ...state.map((name) => join(stateDirectory(''), name))];
  const found = parts.find((part) => existsSync(join(directory, part)));
  return found && `it has ${found}, but no ${configFile}`;
}

function whyForeign({ directory, name, networks, profiles, nodes }: Farm): string | undefined {
  if (name !== settings.name) return `its name is ${name}`;
  const hasOtherNetwork = networks.some(
    ({ link, server, subnet, range }) =>
      link.interface !== settings.interface ||
      `${server}/${subnet.prefix}` !== settings.address ||
      `${range?.first}-${range?.last}` !== settings.range,
  );
  if (hasOtherNetwork) return 'it has another network';
  if (!profiles.some(({ consoleLogin }) => consoleLogin)) return 'it has no profile with `console_login`';
  const trees = privateTrees(directory);
  const pc = nodes.find((node) => trees.includes(node.name) && node.mac?.startsWith(labMacPrefix) !== true);
  if (pc !== undefined) return `${pc.name} has private files, and is no machine of the demo`;
  const place = truePath(privateDirectory(directory, ''));
  const isElsewhere = trees.length > 0 && place !== privateDirectory(truePath(directory), '');
  return isElsewhere ? `a symlink leads to the private trees in ${place}` : undefined;
}

/** Deletes what the machines of an earlier demo have written. Throws `lab.running` and `file.mounted`. */
export async function resetDemoNodes(directory: string, clock: Clock): Promise<void> {
  const trees = privateTrees(directory);
  const observed = join(stateDirectory(directory), 'observed');
  if (trees.length === 0 && !existsSync(observed)) return;
  refuseMounts(join(stateDirectory(directory), 'private'));
  const lock = isHeld(directory) ? undefined : await lockServer(directory, 'the demo is being reset', clock);
  if (lock === undefined)
    throw new FarmError(
      'lab.running',
      `a server or a backup is using ${directory}`,
      'stop it, or name another directory',
    );
  try {
    // biome-ignore lint/plugin/recursiveDeletion: the settings identify this farm as a demo
    for (const node of trees) removePrivate(directory, node);
    rmSync(observed, { force: true });
  } finally {
    await lock.close();
  }
}
