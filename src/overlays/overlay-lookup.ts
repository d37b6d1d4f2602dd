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
  const start = names.slice(0, 2).join('/');
  for (const file of files) {
    if (!file.path.startsWith(start) && !file.path.includes('$$')) continue;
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
