// Chooses the agent's map: a table set at this boot by setpe, else a map file, else discovery.
// The order is that of openMosix's init script.
import { FarmError } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import type { Settings } from '../settings/settings.ts';
import { absentStamp, fileStamp, findMap, type MapFile, readMapFile } from './cluster-files.ts';

/**
 * Errors after which the init script fell back to omdiscd. Excludes a map without this machine, since peers would
 * reject it.
 */
const unusable = new Set(['map.missing', 'map.invalid', 'map.host', 'map.loopback']);

/** Returns the path of the map set by setpe, which lasts until reboot. An empty map means no cluster. */
export function tablePath(settings: Settings): string {
  return `${settings.socketPath.replace(/\.sock$/, '')}.map`;
}

/**
 * Returns the map to use; undefined if the other nodes have to be discovered. Throws the `FarmError`s of the map where
 * discovery is not allowed.
 */
export async function chooseMap(settings: Settings, log: Log): Promise<MapFile | undefined> {
  const table = tablePath(settings);
  if ((await fileStamp(table)) !== absentStamp) return readMapFile(table);
  if (settings.discovery === 'always') return undefined;
  try {
    return await readMapFile(await findMap(settings.mapPath));
  } catch (error) {
    if (settings.discovery === 'never' || !(error instanceof FarmError) || !unusable.has(error.code)) throw error;
    log('warn', 'map.unusable', { code: error.code, reason: error.message });
    return undefined;
  }
}
