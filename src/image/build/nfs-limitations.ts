// Reports what a root loses on its nodes. NFSv3 supports neither file capabilities nor SELinux labels, and a node cannot
// keep one user's version of a file from the others.
import { printable } from '../../base/printable.ts';
import { shellWord } from '../../base/shell.ts';
import { userVersionError } from '../../vfs/tags/overlay-path.ts';
import type { ExtendedAttributes } from '../formats/extended-attributes.ts';

export interface NfsLimitation {
  readonly message: string;
  readonly hint: string;
}

const capability = 'security.capability';
const label = 'security.selinux';

/** With this file of farm's recipes, ping needs no capability. */
const pingSetting = 'etc/sysctl.d/10-farm-ping.conf';

/** Returns the sorted paths of the programs that depend on file capabilities. */
export function programsWithCapabilities(
  attributes: ReadonlyMap<string, ExtendedAttributes>,
  entries: readonly { readonly path: string }[],
): readonly string[] {
  const usersMayPing = entries.some(({ path }) => path === pingSetting);
  return [...attributes]
    .filter(([path, each]) => each.has(capability) && !(usersMayPing && path === 'usr/bin/ping'))
    .map(([path]) => path)
    .sort();
}

export function lostCapabilitiesMessage(programs: readonly string[]): string {
  const names = programs.map(displayPath).join(' ');
  return `with \`root: nfs\` these programs lose their capabilities, and may work for root only: ${names}`;
}

function displayPath(path: string): string {
  return printable(`/${Buffer.from(path, 'latin1').toString()}`);
}

/** `programs` have capabilities. `isPacked` says that the packed root has kept them. */
export function findNfsLimitations(image: string, programs: readonly string[], isPacked = true): NfsLimitation[] {
  const [first] = programs;
  if (first === undefined) return [];
  const inRam = isPacked ? '`root: ram` keeps them' : '`root: ram` keeps them only with mksquashfs 4.5 or newer';
  const hint = `${inRam}; or let a program run as root: farm image exec ${image} -- chmod u+s ${shellWord(displayPath(first))}`;
  return [{ message: lostCapabilitiesMessage(programs), hint }];
}

/** Names the first path with a UID or GID tag, which matches nobody in a root. */
export function findUserVersions(entries: readonly { readonly path: string }[]): NfsLimitation[] {
  const path = entries.find((entry) => userVersionError(entry.path) !== undefined)?.path;
  if (path === undefined) return [];
  const message = `nobody gets ${displayPath(path)}: it ${userVersionError(path)}`;
  return [{ message, hint: 'move such files to a shared path with `tags: true` (farm docs reference/tags)' }];
}

/** Drops paths that lose only their SELinux label, which every file on Fedora-like systems has. */
export function withoutLabelled(
  lost: readonly string[],
  attributes: ReadonlyMap<string, ExtendedAttributes>,
): readonly string[] {
  return lost.filter((path) => {
    const own = attributes.get(path);
    return own === undefined || own.keys().some((name) => name !== label);
  });
}
