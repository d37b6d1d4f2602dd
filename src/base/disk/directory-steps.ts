// Reads a directory that may have millions of names, without waiting for the disk in the event loop.
import { opendirSync } from 'node:fs';
import { onDisk, type Steps } from '../steps.ts';
import { opendirAsync } from './async-fs.ts';

/** Node.js fetches this many names at once, and hands out all but the first from memory. */
const bufferSize = 1024;

export function* forEachName(path: string, action: (name: string) => void): Steps {
  const directory = yield* onDisk(
    () => opendirSync(path, { bufferSize }),
    () => opendirAsync(path, { bufferSize }),
  );
  const fetchNames = () =>
    onDisk(
      () => directory.readSync(),
      () => directory.read(),
    );
  try {
    for (let count = 0; ; count++) {
      const entry = count % bufferSize === 0 ? yield* fetchNames() : directory.readSync();
      if (entry === null) return;
      action(entry.name);
    }
  } finally {
    directory.closeSync();
  }
}
