// Compares the files of a private tree with their contents after a restart: writes are not in the journal, and a power failure loses those without COMMIT.
import { forEach, type Steps } from '../../base/steps.ts';
import { firstPrivateId } from '../base.ts';
import { NumberMap } from '../large-maps.ts';
import { isLater } from '../timestamp.ts';
import type { ObjectId } from '../tree.ts';
import type { Contents, Found } from './contents.ts';
import { inBlocks, type PrivateState } from './private-state.ts';
import type { PrivateObject } from './rows.ts';
import type { UnusedContents } from './unused-contents.ts';

/** Most files are compared when they are first used, so that a tree opens without reading a million inodes. */
export class Recovery {
  private readonly contents: Contents;
  private readonly compared = new NumberMap<true>();
  /** Contents with smaller numbers were made before the tree was opened. */
  private firstNew = 0;

  constructor(contents: Contents) {
    this.contents = contents;
  }

  /** Finds the unused contents. Compares the files that were being written, for the quota, and the copies of the base's files, which may be missing. */
  *begin(state: PrivateState, unused: UnusedContents): Steps {
    const wanted = new NumberMap<true>();
    yield* forEach(state.objects.contents(), (content) => wanted.set(content, true));
    yield* this.contents.tidy((content) => {
      if (wanted.has(content)) return;
      unused.add([content]);
      state.nextContent = Math.max(state.nextContent, content + 1);
    });
    this.firstNew = state.nextContent;
    yield* forEach(state.written.keys(), (id) => this.object(state, id));
    yield* forEach(state.objects.others.keys(), (id) => this.object(state, id));
  }

  /** Returns true if an earlier process made the content, and may have left bytes that are not on disk. */
  isOld(content: number): boolean {
    return content < this.firstNew;
  }

  /** Returns an object of `state`, and corrects it there if this is its first use. */
  object(state: PrivateState, id: ObjectId): PrivateObject | undefined {
    const object = state.objects.get(id);
    if (typeof object?.content !== 'number' || !this.isOld(object.content) || this.compared.has(object.content)) return object;
    const corrected = recovered(object, this.contents.found(object.content), state.written.has(id));
    this.compared.set(object.content, true);
    state.set(corrected);
    return corrected;
  }
}

/** Returns `allocated` only if holes make it less than the size in blocks. */
export function sparse(allocated: number, size: number): number | undefined {
  return allocated < inBlocks(size) ? allocated : undefined;
}

/** Returns an object with the size and times of its content's inode. `isWritten`: the file was written since the journal recorded its times. */
export function recovered(object: PrivateObject, found: Found | undefined, isWritten: boolean): PrivateObject {
  if (found === undefined) {
    // The power failed before the copy was on disk, so the file of the base is used again.
    if (object.id < firstPrivateId && object.size > 0) return { ...object, content: 'base', allocated: undefined, below: undefined };
    return { ...object, size: 0, allocated: undefined };
  }
  const { size, mtime } = found;
  const allocated = sparse(found.allocated, size);
  if (!isWritten) return { ...object, size, allocated };
  return { ...object, size, allocated, mtime, ctime: isLater(mtime, object.ctime) ? mtime : object.ctime };
}
