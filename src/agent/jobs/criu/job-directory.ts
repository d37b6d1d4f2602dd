// Reads what other processes write into a job's directory: the holder its exit status, and criu its images.
import { createReadStream, readdirSync, readFileSync, statSync, watch } from 'node:fs';
import { join } from 'node:path';
import { FarmError } from '../../../base/errors.ts';
import { imagesMax } from '../../../cluster/messages/moves.ts';
import type { FrozenJob, LargeImage } from '../job/types.ts';
import { type ImageFile, packImages } from './images.ts';
import { textNow } from './processes.ts';

/** Waits for a line in a file that another process writes, and returns the line. Returns undefined as soon as `given` says that nobody needs it any more. */
export async function lineOf(directory: string, name: string, given: () => boolean): Promise<string | undefined> {
  let changed = (): void => {};
  const watcher = watch(directory, () => changed());
  watcher.on('error', () => changed());
  try {
    for (;;) {
      const change = new Promise<void>((resolve) => {
        changed = resolve;
      });
      const text = textNow(join(directory, name));
      if (given()) return undefined;
      if (text.endsWith('\n')) return text.trim();
      await change;
    }
  } finally {
    watcher.close();
  }
}

/** Most bytes of images that are packed into one buffer, with room for their names. Agents of the released version take no others. */
const packedMax = imagesMax - 2 ** 20;

/** Returns criu's images in a directory, without the log. The pages are not among them, because they went to the page server. */
export function imagesIn(directory: string): Pick<FrozenJob, 'images' | 'large'> {
  const names = readdirSync(directory, { withFileTypes: true }).flatMap((entry) => (entry.isFile() && entry.name !== 'criu.log' ? [entry.name] : []));
  if (!names.includes('inventory.img')) throw new FarmError('job.immovable', 'criu left no images', 'see the log of the agent');
  const all = names.map((name) => ({ name, bytes: statSync(join(directory, name)).size })).sort((one, other) => one.bytes - other.bytes);
  const packed: ImageFile[] = [];
  const large: LargeImage[] = [];
  let sum = 0;
  for (const { name, bytes } of all) {
    sum += bytes;
    if (sum <= packedMax) packed.push({ name, content: readFileSync(join(directory, name)) });
    else large.push({ name, bytes, pieces: () => createReadStream(join(directory, name)) });
  }
  return { images: packImages(packed), large };
}
