// Resolves symlinks against a root's manifest, as in a chroot (path_resolution(7)).
import type { ManifestEntry } from '../formats/mtree.ts';

export type RootFiles = ReadonlyMap<string, Pick<ManifestEntry, 'kind'> & Partial<Pick<ManifestEntry, 'target'>>>;

/** Returns undefined unless `path` resolves to a regular file. */
export function resolveFileInRoot(files: Pick<RootFiles, 'get'>, path: string): string | undefined {
  let trail: string[] = [];
  const open = path.split('/').reverse();
  for (let hops = 0; open.length > 0 && hops < 40;) {
    const part = open.pop() ?? '';
    if (part === '' || part === '.') continue;
    if (part === '..') {
      trail.pop();
      continue;
    }
    const entry = files.get([...trail, part].join('/'));
    if (entry?.target === undefined) {
      trail.push(part);
      continue;
    }
    hops += 1;
    if (entry.target.startsWith('/')) trail = [];
    open.push(...entry.target.split('/').reverse());
  }
  const end = trail.join('/');
  return open.length === 0 && files.get(end)?.kind === 'file' ? end : undefined;
}
