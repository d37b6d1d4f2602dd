// Sums up what decides whether an overlay's files have a place in an image. A new node, user or password leaves that as
// it is, so the server need not load the image to check it again. Pure.
import type { OverlayFile } from '../vfs/graft.ts';

/** Returns the directories that each source puts files into, and the files that are named like one of those. */
export function overlayLayout(overlay: readonly OverlayFile[]): readonly string[] {
  const origins = new Map<string, Set<string | undefined>>();
  let last: { readonly directory: string; readonly origins: Set<string | undefined> } | undefined;
  for (const { path, origin } of overlay) {
    // The files of a directory are mostly adjacent, which saves a string and a lookup for each.
    if (last === undefined || !path.startsWith(last.directory) || path.includes('/', last.directory.length)) {
      const directory = path.slice(0, path.lastIndexOf('/') + 1);
      last = { directory, origins: origins.getOrInsertComputed(directory, () => new Set()) };
    }
    last.origins.add(origin);
  }
  const names = new Set(origins.keys().flatMap((directory) => directory.split('/')));
  const inTheWay = overlay.filter(({ path }) => names.has(path.slice(path.lastIndexOf('/') + 1)));
  return [
    ...origins.entries().flatMap(([directory, from]) => from.values().map((origin) => `${directory}\0${origin}`)),
    ...inTheWay.map(({ path, body }) => `${path}\0${body.kind === 'symlink' ? body.target : ''}`),
  ].sort();
}
