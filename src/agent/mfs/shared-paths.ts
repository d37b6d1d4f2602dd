// Reads which shared paths the farm's server has for this node, and for whom it takes their callers: templates/root/etc/farm/shared.
import { type Access, openAccess } from '../../nfs/access.ts';

export const sharedPathsFile = 'etc/farm/shared';

/** The rules of shared paths by their sources, such as `10.11.0.1:/home`. */
export type SharedPaths = ReadonlyMap<string, Access>;

const squashes = ['none', 'root', 'all'] as const;

/** `faulty` is called with the number of each line that is not understood, and left out. */
export function parseSharedPaths(text: string, faulty: (line: number) => void): SharedPaths {
  const paths = new Map<string, Access>();
  for (const [index, line] of text.split('\n').entries()) {
    if (/^\s*(?:#|$)/.test(line)) continue;
    const [, source, word, uid, gid] = /^\s*(\S+)\s+(\w+)\s+(\d{1,10})\s+(\d{1,10})\s*$/.exec(line) ?? [];
    const squash = squashes.find((each) => each === word);
    if (source === undefined || squash === undefined) faulty(index + 1);
    else paths.set(source, { ...openAccess, squash, anonuid: Number(uid), anongid: Number(gid) });
  }
  return paths;
}
