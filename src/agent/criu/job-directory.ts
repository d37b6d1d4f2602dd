// Reads what other processes write into a job's directory: the holder its exit status, and criu its images.
import { watch } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { FarmError } from '../../base/errors.ts';
import type { ImageFile } from './images.ts';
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

/** Reads criu's images in a directory, without the log. The pages are not among them, because they went to the page server. */
export async function filesIn(directory: string): Promise<readonly ImageFile[]> {
  const entries = await readdir(directory, { withFileTypes: true });
  const names = entries.filter((entry) => entry.isFile() && entry.name !== 'criu.log').map(({ name }) => name);
  const files = await Promise.all(names.map(async (name) => ({ name, content: await readFile(join(directory, name)) })));
  if (!names.includes('inventory.img')) throw new FarmError('job.immovable', 'criu left no images', 'see the log of the agent');
  return files;
}
