// Tells `farm doctor` whether nfsd can take a shared path from an event loop that cannot keep up with it.

import { join } from 'node:path';
import { parseDocument } from 'yaml';
import { readInput } from '../../base/files/read-input.ts';
import { editableText, InvalidConfigError, parseFarm } from '../../config/config.ts';
import { configFile } from '../../config/directory.ts';
import type { Bottleneck } from '../../config/disks/bottleneck.ts';
import { type Farm, nfsdPaths } from '../../config/farm.ts';
import type { Finding } from '../../doctor/finding.ts';
import { imagesWithoutClient, lastingObstacle, type Machine, nodesWith, pathObstacle } from './obstacles.ts';

const check = 'nfsd';

/** Returns a finding for each shared path that has kept the loop busy. nfsd waits for flushes as farm's server does. */
export function adviseNfsd(
  farm: Farm,
  bottlenecks: readonly Bottleneck[],
  machine: () => Machine,
): Promise<readonly Finding[]> {
  const busy = new Set(bottlenecks.filter(({ cause }) => cause === 'loop').map(({ path }) => path));
  const paths = [...busy].filter((path) => nodesWith(farm, path).length > 0);
  return Promise.all(paths.map((path) => adviceFor(farm, path, machine())));
}

async function adviceFor(farm: Farm, path: string, machine: Machine): Promise<Finding> {
  const paths = [...nfsdPaths(farm), path];
  const [image] = imagesWithoutClient(farm, path);
  const refusal =
    configRefusal(farm.directory, paths) ??
    (lastingObstacle(machine) ?? pathObstacle(farm.directory, path))?.message ??
    (image && `image ${image} has no mount.nfs`);
  if (refusal !== undefined) return { check, state: 'ok', message: `not an option for ${path}: ${refusal}` };
  return {
    check,
    state: 'warn',
    message: `the kernel's nfsd can serve ${path} on all cores, but its nodes then have no checkpoints`,
    hint: `read what else changes (farm docs images/shared-paths#which-server); then switch the nodes off, set \`nfsd: [${paths.join(', ')}]\` in farm.yaml, and for the next step run: farm doctor`,
  };
}

/** Tries the key on a copy of farm.yaml, so that the rules of all features count. */
function configRefusal(directory: string, paths: readonly string[]): string | undefined {
  const withKey = (text: string): string => {
    const document = parseDocument(text);
    document.set('nfsd', paths);
    return String(document);
  };
  try {
    parseFarm(withKey(editableText(readInput(join(directory, configFile)), directory)), directory);
    return undefined;
  } catch (error) {
    if (!(error instanceof InvalidConfigError)) throw error;
    return error.withoutPositions.replace(/^[\w.]+: /gm, '').replaceAll('\n', '; ');
  }
}
