// Completes the overlay files that have `prepend` in their header with the image's files.
import { readFileSync } from 'node:fs';
import { RootView } from '../image/distros/root-view.ts';
import type { Base } from '../vfs/base.ts';
import type { OverlayFile } from '../vfs/graft.ts';

/** Leaves such a file out unless its name leads to a regular file of the image. */
export function withImageContents(files: readonly OverlayFile[], image: Base): readonly OverlayFile[] {
  return files.flatMap((file) => {
    if (file.isPrepended !== true || file.body.kind !== 'bytes') return file;
    const original = new RootView(image).find(file.path);
    if (original?.content === undefined) return [];
    const { content, mode, uid, gid } = original;
    const bytes = Buffer.concat([
      file.body.bytes,
      content.kind === 'file' ? readFileSync(content.path) : content.bytes,
    ]);
    return [{ ...file, mode, uid, gid, body: { kind: 'bytes', bytes }, size: bytes.length }];
  });
}
