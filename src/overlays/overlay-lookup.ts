// Finds the overlay file that a node gets at a path, whichever names on the way have tags. Pure.
import type { OverlayFile } from '../vfs/graft.ts';
import { TagIndex } from '../vfs/tags/tag-index.ts';
import type { TagClient } from '../vfs/tags/tags.ts';

/** Returns a function that gives each client's file at `path`; undefined if the overlays have none for it. */
export function lookupAt(files: Iterable<OverlayFile>, path: string): (client: TagClient) => OverlayFile | undefined {
  const names = path.split('/');
  const byPath = new Map<string, OverlayFile>();
  /** The entries of the directories on the way, with their stored paths. */
  const directories = new Map<string, TagIndex<string>>();
  for (const file of files) {
    if (!mayDecide(file.path, path)) continue;
    let above = '';
    for (const [depth, name] of file.path.split('/').entries()) {
      // A directive for a whole directory has no plain name.
      if (![names[depth], ''].includes(name.split('$$')[0])) break;
      const stored = `${above}/${name}`;
      directories.getOrInsertComputed(above, () => new TagIndex()).add(name, stored);
      above = stored;
    }
    if (above === `/${file.path}`) byPath.set(above, file);
  }
  return (client) => {
    let at: string | undefined = '';
    for (const name of names) at = at === undefined ? undefined : directories.get(at)?.resolve(name, client);
    return at === undefined ? undefined : byPath.get(at);
  };
}

/** Returns true if `stored` is `path`, or first differs from it by a tag. No other file has any effect on `path`. */
function mayDecide(stored: string, path: string): boolean {
  let at = 0;
  while (at < path.length && stored[at] === path[at]) at++;
  return at === path.length || stored.startsWith('$$', at);
}
