// Finds the statically linked busybox for the initramfs of an import, which has no shared libraries.
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { FarmError } from '../../base/errors.ts';
import { readInput } from '../../base/files/read-input.ts';
import { elfArchitecture, readerOf, segmentsOf, segmentTypes } from '../formats/elf.ts';
import type { Donor } from './donor.ts';

const serverBusybox = '/bin/busybox';

function isStatic(program: Buffer): boolean {
  const types = segmentsOf(readerOf(program)).map(({ type }) => type);
  return elfArchitecture(program) === 'x86-64' && types.length > 0 && !types.includes(segmentTypes.interpreter);
}

/** Throws `image.busybox`. */
export function requireStatic(path: string): void {
  if (existsSync(path) && isStatic(readInput(path, 'data'))) return;
  throw new FarmError(
    'image.busybox',
    existsSync(path) ? `${path} is not a statically linked program for x86-64` : `busybox was not found at ${path}`,
    'leave out --busybox, or name the program of the Debian package busybox-static',
  );
}

/** Returns the path of the kit's, else of the server's, else of the image's. A copy is written into `directory`. */
export async function chooseBusybox(
  kit: Donor | undefined,
  image: Donor,
  directory: string,
  signal: AbortSignal,
): Promise<string> {
  if (kit === undefined && existsSync(serverBusybox) && isStatic(readInput(serverBusybox, 'data')))
    return serverBusybox;
  // busybox lists its applets only under this name.
  const path = join(directory, 'chosen', 'busybox');
  mkdirSync(join(directory, 'chosen'), { recursive: true });
  await (kit ?? image).writeBusybox(path, signal);
  return path;
}
