// Reads the exit status and CRIU images from a job's directory.
import { createReadStream, readdirSync, readFileSync, statSync, watch } from 'node:fs';
import { join } from 'node:path';
import { FarmError } from '../../../../base/errors.ts';
import { maxPackedImagesBytes } from '../../../messages/moves.ts';
import { readTextOrEmpty } from '../../proc/processes.ts';
import type { FrozenJob, LargeImage } from '../job/types.ts';
import { type ImageFile, packImages } from './images.ts';

/** Waits for another process to write a line to a file. Returns undefined if cancelled. */
export async function waitForLine(
  directory: string,
  name: string,
  isCancelled: () => boolean,
): Promise<string | undefined> {
  let changed = (): void => {};
  const watcher = watch(directory, () => changed());
  watcher.on('error', () => changed());
  try {
    for (;;) {
      const change = new Promise<void>((resolve) => {
        changed = resolve;
      });
      const text = readTextOrEmpty(join(directory, name));
      if (isCancelled()) return undefined;
      if (text.endsWith('\n')) return text.trim();
      await change;
    }
  } finally {
    watcher.close();
  }
}

/** Leaves space for the file names. */
const maxPackedBytes = maxPackedImagesBytes - 2 ** 20;

/**
 * Returns criu's images in a directory, without the log. The pages are not among them, because they went to the page
 * server.
 */
export function collectImages(directory: string): Pick<FrozenJob, 'images' | 'large'> {
  const names = readdirSync(directory, { withFileTypes: true }).flatMap((entry) =>
    entry.isFile() && entry.name !== 'criu.log' ? [entry.name] : [],
  );
  if (!names.includes('inventory.img'))
    throw new FarmError('job.immovable', 'criu left no images', 'see why with: journalctl -u farm-agent');
  const all = names
    .map((name) => ({ name, bytes: statSync(join(directory, name)).size }))
    .sort((one, other) => one.bytes - other.bytes);
  const packed: ImageFile[] = [];
  const large: LargeImage[] = [];
  let sum = 0;
  for (const { name, bytes } of all) {
    sum += bytes;
    if (sum <= maxPackedBytes) packed.push({ name, content: readFileSync(join(directory, name)) });
    else large.push({ name, bytes, chunks: () => createReadStream(join(directory, name)) });
  }
  return { images: packImages(packed), large };
}
