// Reads which shared paths the farm's server has for this node, and for whom it takes their callers: templates/root/etc/farm/shared.
import { type Access, openAccess } from '../../nfs/access.ts';

export const sharedPathsFile = 'etc/farm/shared';

/** The rules of shared paths by their sources, such as `10.11.0.1:/home`. */
export type SharedPaths = ReadonlyMap<string, Access>;

export function parseSharedPaths(text: string): SharedPaths {
  const lines = [...text.matchAll(/^([^#\s]\S*) (none|root|all) (\d+) (\d+)$/gm)];
  return new Map(
    lines.map(([, source = '', squash, uid, gid]) => [
      source,
      { ...openAccess, squash: squash as Access['squash'], anonuid: Number(uid), anongid: Number(gid) },
    ]),
  );
}
