// Checks the path of an overlay file and its tag. A typing error in a tag would show a private file to all nodes.
import { parseDirective, parseTaggedName } from './tags.ts';

/** Longest name and path, in bytes: NAME_MAX and PATH_MAX of Linux (limits.h). NFS clients accept no longer ones. */
const nameBytesMax = 255;
const pathBytesMax = 4095;

/** Returns the end of a sentence that begins with the path and says what is wrong with it; undefined if the path is valid. */
export function pathFault(path: string): string | undefined {
  // The exact length is computed only for long paths: UTF-8 needs at most three bytes for each unit of a JavaScript string.
  if (path.length > pathBytesMax / 3 && Buffer.byteLength(path) > pathBytesMax) return `is longer than ${pathBytesMax} bytes`;
  if (/\p{Cc}/u.test(path)) return 'has a control character or a line break in it';
  for (const part of path.split('/')) {
    if (part === '' || part === '.' || part === '..') return 'is no path inside the root';
    if (part.length > nameBytesMax / 3 && Buffer.byteLength(part) > nameBytesMax) return `has a name longer than ${nameBytesMax} bytes`;
    const tag = part.endsWith('$$') ? /\$\$[^$]*\$\$$/.exec(part)?.[0] : undefined;
    if (tag !== undefined && tag !== '$$$$' && parseTaggedName(part) === undefined && parseDirective(part) === undefined) {
      return `ends in ${tag}, which is no tag: HOST, IP, MAC, GROUP, UID or GID with a value that can be one, or CLIENT`;
    }
  }
  return undefined;
}
