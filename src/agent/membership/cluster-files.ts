// Reads the files that make a node part of its cluster: openmosix.map with /etc/hosts, the farm key, and the
// list of the nodes that are always on.
import { readFile, stat } from 'node:fs/promises';
import { type Ipv4, parseIpv4 } from '../../base/addresses.ts';
import { errorMessage, FarmError, systemCode } from '../../base/errors.ts';
import { maxKeyFileBytes, parseFarmKeys } from '../../cluster/key.ts';
import { type Hosts, parseHosts } from '../../cluster/map/hosts.ts';
import { mapPaths, maxMapBytes, parseMap } from '../../cluster/map/map.ts';
import type { MapEntry, MapWarning } from '../../cluster/map/map-entry.ts';
import { type ClusterMap, expandMap } from '../../cluster/map/nodes.ts';

const hostsPath = '/etc/hosts';
const maxHostsBytes = 4 * 1024 * 1024;

export interface MapFile {
  readonly path: string;
  /** Changes whenever the map or /etc/hosts is modified. */
  readonly stamp: string;
  readonly map: ClusterMap;
  readonly entries: readonly MapEntry[];
  /** Host names from /etc/hosts, keyed by address. */
  readonly names: ReadonlyMap<Ipv4, string>;
  readonly warnings: readonly MapWarning[];
}

/** Returns `path` if given, else the first default location that exists. Throws `FarmError` `map.missing`. */
export async function findMap(path: string | undefined): Promise<string> {
  const candidates = path === undefined ? mapPaths : [path];
  for (const candidate of candidates) {
    if ((await fileStamp(candidate)) !== absentStamp) return candidate;
  }
  throw new FarmError(
    'map.missing',
    `there is no ${candidates.join(' or ')}`,
    'the farm server writes it into the root of its nodes; or name one with --map',
  );
}

/** Reads the map at `path`. Throws the `FarmError`s of parseMap and expandMap, and `map.missing`. */
export async function readMapFile(path: string): Promise<MapFile> {
  const stamp = await mapStamp(path);
  const text = await readBounded(path, maxMapBytes, 'map.missing');
  const { entries, warnings } = parseMap(text, path);
  const hosts = await readHosts();
  return { path, stamp, entries, map: expandMap(entries, hosts, path), names: namesOf(hosts), warnings };
}

/** A missing /etc/hosts counts as empty. */
async function readHosts(): Promise<Hosts> {
  return parseHosts(
    (await fileStamp(hostsPath)) === absentStamp ? '' : await readBounded(hostsPath, maxHostsBytes, 'map.host'),
  );
}

function namesOf(hosts: Hosts): ReadonlyMap<Ipv4, string> {
  const names = new Map<Ipv4, string>();
  for (const [name, addresses] of hosts)
    for (const address of addresses) if (!names.has(address)) names.set(address, name);
  return names;
}

/** Formats entries in map file syntax. */
export function mapText(entries: readonly MapEntry[]): string {
  return entries
    .map((entry) => `${entry.id} ${entry.host} ${entry.kind === 'range' ? entry.count : 'ALIAS'}\n`)
    .join('');
}

export const absentStamp = 'absent';

/**
 * Returns a change stamp for the map and /etc/hosts. They are polled because inotify misses changes on the NFS server.
 */
export async function mapStamp(path: string): Promise<string> {
  return (await Promise.all([fileStamp(path), fileStamp(hostsPath)])).join(' ');
}

export async function fileStamp(path: string): Promise<string> {
  try {
    const found = await stat(path, { throwIfNoEntry: false });
    return found === undefined ? absentStamp : `${found.ino} ${found.size} ${found.mtimeMs}`;
  } catch (error) {
    throw new FarmError(
      'map.missing',
      `${path} cannot be accessed: ${errorMessage(error)}`,
      'check its permissions',
      error,
    );
  }
}

export interface KeyFile {
  /** Changes whenever the file is modified. */
  readonly stamp: string;
  /** The farm keys. The first is used for signing. */
  readonly keys: readonly [Buffer, ...Buffer[]];
}

/** Reads the farm keys in `path`. Throws `FarmError` `key.missing` or `key.invalid`. */
export async function readKeyFile(path: string): Promise<KeyFile> {
  const stamp = await fileStamp(path);
  return { stamp, keys: parseFarmKeys(await readBounded(path, maxKeyFileBytes, 'key.missing'), path) };
}

/** Reads one address a line. A missing file lists none. Throws `FarmError` `config.invalid`. */
export async function readAlwaysOnFile(path: string): Promise<readonly Ipv4[]> {
  if ((await fileStamp(path)) === absentStamp) return [];
  return (await readBounded(path, maxHostsBytes, 'config.invalid')).split('\n').flatMap((line, index) => {
    const word = line.replace(/#.*/, '').trim();
    const address = word === '' ? [] : parseIpv4(word);
    if (address !== undefined) return address;
    throw new FarmError(
      'config.invalid',
      `${path}:${index + 1}: this is not an address`,
      'give one IPv4 address a line',
    );
  });
}

async function readBounded(path: string, maxBytes: number, code: string): Promise<string> {
  try {
    const { size } = await stat(path);
    if (size > maxBytes)
      throw new FarmError(
        code,
        `${path} has ${size} bytes, more than the ${maxBytes} it may have`,
        'name the right file',
      );
    return await readFile(path, 'utf8');
  } catch (error) {
    if (error instanceof FarmError) throw error;
    const missing = systemCode(error) === 'ENOENT';
    throw new FarmError(
      code,
      missing ? `there is no ${path}` : `${path} cannot be read: ${errorMessage(error)}`,
      missing ? 'the farm server writes it into the root of its nodes; copy it from there' : 'check its permissions',
      error,
    );
  }
}
