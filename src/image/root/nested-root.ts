// Detects a common mistake: a source that has the root in a subdirectory.
import { FarmError } from '../../base/errors.ts';
import { shellWord } from '../../base/shell.ts';
import type { RootWriter } from './root-writer.ts';

/** Every root has at least one of these (hier(7)). */
const rootMarkers = ['etc', 'usr', 'bin', 'sbin', 'lib'];

/** Throws `FarmError` `image.source` if the source is empty or its root is nested. */
export function assertRootAtTop(root: RootWriter, path: string, kind: 'directory' | 'tar'): void {
  const paths = [...root.paths()].filter((each) => each !== '.');
  if (paths.length === 0)
    throw new FarmError('image.source', `${path} is empty`, 'name a root directory or a tar of one');
  const isRoot = (top: string): boolean => rootMarkers.some((marker) => root.has(`${top}${marker}`));
  let top = '';
  while (!isRoot(top)) {
    const inside =
      paths
        .find((each) => each.startsWith(top))
        ?.slice(top.length)
        .split('/')[0] ?? '';
    const next = `${top}${inside}/`;
    if (inside === '' || !paths.every((each) => each.startsWith(next) || next.startsWith(`${each}/`))) return;
    top = next;
  }
  if (top === '') return;
  const subdirectory = Buffer.from(top, 'latin1').toString();
  const hint =
    kind === 'directory'
      ? `name that directory: ${path}/${subdirectory}`
      : `pack what is in it: tar -C ${shellWord(subdirectory)} -czf root.tar.gz .`;
  throw new FarmError(
    'image.source',
    `everything in ${path} is below ${subdirectory}, so the root would have no /etc and no /sbin`,
    hint,
  );
}
