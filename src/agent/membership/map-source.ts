// Selects the cluster map in the same order as openMosix's init script: a table set by setpe since boot, a map file,
// then discovery.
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

/** Returns the map, or undefined to use discovery. If discovery is disabled, map errors are thrown as `FarmError`. */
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
