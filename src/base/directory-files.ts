// Reads the names of a directory of the server one by one, because there can be millions.
import { opendirSync } from 'node:fs';

/** Throws the errors of opendir(3). */
export function* filesIn(path: string): Iterable<string> {
  const directory = opendirSync(path, { bufferSize: 256 });
  try {
    for (let entry = directory.readSync(); entry !== null; entry = directory.readSync()) yield entry.name;
  } finally {
    directory.closeSync();
  }
}
