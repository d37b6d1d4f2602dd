// Validates overlay paths and tags. A mistyped tag would expose a private file to all nodes.
import { parseDirective, parseTaggedName } from './tags.ts';

/** Linux's NAME_MAX and PATH_MAX (limits.h), which NFS clients enforce. */
const maxNameBytes = 255;
const maxPathBytes = 4095;

/** Matches most valid paths at once: short ones in ASCII, with no tag and no name that begins with a dot. */
const plainPath = /^(?=.{1,255}$)\w[\w.:@-]*(?:\/\w[\w.:@-]*)*$/;

/** Returns the error text to follow the path in a message, or undefined if the path is valid. */
export function overlayPathError(path: string): string | undefined {
  if (plainPath.test(path)) return undefined;
  // Measure only long paths: UTF-8 needs at most three bytes per UTF-16 code unit.
  if (path.length > maxPathBytes / 3 && Buffer.byteLength(path) > maxPathBytes)
    return `is longer than ${maxPathBytes} bytes`;
  if (/\p{Cc}/u.test(path)) return 'has a control character or a line break in it';
  for (const part of path.split('/')) {
    if (part === '' || part === '.' || part === '..') return 'is not a path inside the root';
    if (part.length > maxNameBytes / 3 && Buffer.byteLength(part) > maxNameBytes)
      return `has a name longer than ${maxNameBytes} bytes`;
    const tag = part.endsWith('$$') ? /\$\$[^$]*\$\$$/.exec(part)?.[0] : undefined;
    if (
      tag !== undefined &&
      tag !== '$$$$' &&
      parseTaggedName(part) === undefined &&
      parseDirective(part) === undefined
    ) {
      return `ends in ${tag}, which is not a tag: use HOST, IP, MAC, GROUP, UID or GID with a valid value, or CLIENT`;
    }
  }
  return userVersionError(path);
}

/**
 * Returns the error text for a path of a node's root that has a UID or GID tag. A node caches names for all its users,
 * so it would show one user's version to the others. The server itself resolves those in /etc/skel, for each new home.
 */
export function userVersionError(path: string): string | undefined {
  if (!path.includes('ID=') || path.startsWith('etc/skel/')) return undefined;
  const kinds = path.split('/').map((part) => parseTaggedName(part)?.tag.kind);
  return kinds.includes('uid') || kinds.includes('gid')
    ? 'is a version for a user or group, which works only in /etc/skel and in shared paths'
    : undefined;
}
