// Copies files of the base into a private tree, for `detach`.

import { errorMessage, FarmError } from '../../../base/errors.ts';
import { onDisk } from '../../../base/steps.ts';
import type { Content } from '../../base.ts';
import { contentDigest, unknown } from '../../digest.ts';
import type { Copier, Copy, Source } from './detach.ts';

/** The copies that run at once. Each copy is synced, and a disk takes several syncs at once. */
const copiesAtOnce = 16;

interface Target {
  copy(source: Content, size: number): Promise<Copy>;
  /** Removes a copy that is not needed after all. */
  dispose(content: number): Promise<void>;
  /** Resolves once the copies are on disk. */
  sync(): Promise<void>;
}

/**
 * Throws `private.uncopied` if the tree's disk does not take the copies. The node then stays with its base, since going
 * on would lose its files. A file of the base that cannot be read is lost already.
 */
export function copierInto(target: Target, node: string): Copier {
  return function* (sources) {
    const copies: (Copy | undefined)[] = [];
    for (let at = 0; at < sources.length; at += copiesAtOnce) {
      const batch = sources.slice(at, at + copiesAtOnce);
      const start = ({ content, size }: Source) => target.copy(content, size);
      const results = yield* onDisk(refuseToBlock, () => Promise.allSettled(batch.map(start)));
      copies.push(...results.map((result) => (result.status === 'fulfilled' ? result.value : undefined)));
      for (const [index, { content }] of batch.entries()) {
        const result = results[index];
        if (result?.status !== 'rejected' || (yield* contentDigest(content)) === unknown) continue;
        yield* onDisk(refuseToBlock, () => disposeAll(target, copies));
        throw new FarmError(
          'private.uncopied',
          `the files that ${node} has moved or changed could not be copied before an update: ${errorMessage(result.reason)}`,
          `make room on the disk of state/private, or repair it, and restart ${node}`,
          result.reason,
        );
      }
    }
    if (sources.length > 0) yield* onDisk(refuseToBlock, () => target.sync());
    return copies;
  };
}

async function disposeAll(target: Target, copies: readonly (Copy | undefined)[]): Promise<void> {
  for (const copy of copies) if (typeof copy?.content === 'number') await target.dispose(copy.content);
}

function refuseToBlock(): never {
  throw new Error('files must be copied cooperatively');
}
