// Template values for Veyon.conf. The list of PCs follows Veyon's NetworkObject.cpp and Configuration/LocalStore.cpp.
import { createHash } from 'node:crypto';
import type { Farm } from '../../config/farm.ts';
import { defaultRoom } from '../../config/rooms.ts';
import { hasVeyonKeys, veyonKeysPath } from './veyon.ts';

const objectTypes = { location: 2, host: 3 } as const;

/**
 * A teacher first sees the location in which she sits. That is her room. Until a node has a room, it is her profile,
 * since a farm may tell its rooms apart by profiles, and one click must not lock the screens of two classes.
 */
export function veyonValues(farm: Pick<Farm, 'name' | 'nodes'>): { readonly keys: string; readonly computers: string } {
  const nodes = farm.nodes.filter(({ profile }) => hasVeyonKeys(profile));
  const kind = farm.nodes.some(({ room }) => room.name !== defaultRoom) ? 'room' : 'profile';
  const locations = [...new Set(nodes.map((node) => node[kind].name))].map((name) => ({
    Type: objectTypes.location,
    Uid: uuidOf(`${kind} ${name}`),
    Name: name === 'default' ? farm.name : name,
  }));
  const hosts = nodes.map(({ name, address, mac, [kind]: location }) => ({
    Type: objectTypes.host,
    Uid: uuidOf(`node ${name}`),
    ParentUid: uuidOf(`${kind} ${location.name}`),
    Name: name,
    HostAddress: address,
    MacAddress: mac,
  }));
  const computers = Buffer.from(JSON.stringify({ a: [...locations, ...hosts] })).toString('base64');
  return { keys: veyonKeysPath, computers };
}

/** Stable, because Veyon remembers a teacher's arrangement of the screens by it. */
function uuidOf(name: string): string {
  const digits = createHash('sha256').update(name).digest('hex');
  return digits.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12}).*/, '{$1-$2-$3-$4-$5}');
}
