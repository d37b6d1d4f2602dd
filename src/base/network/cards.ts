// Finds the network cards behind an interface, using sysfs-class-net.
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { unlessError } from '../errors.ts';

export const sysfs = '/sys/class/net';

/** Returns the network cards that carry an interface: itself, or those below a VLAN, bridge or bond. */
export function cardsOf(name: string, top = sysfs): readonly string[] {
  if (existsSync(join(top, name, 'device'))) return [name];
  // sysfs also has files here, such as bonding_masters.
  const files = unlessError(['ENOENT', 'ENOTDIR'], () => readdirSync(join(top, name))) ?? [];
  return files.flatMap((file) => (file.startsWith('lower_') ? cardsOf(file.slice('lower_'.length), top) : []));
}
