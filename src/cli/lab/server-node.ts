// Lends this machine's Node.js to the virtual machine of a lab's server. The one in its image may be older.
import { copyFileSync, mkdirSync, realpathSync } from 'node:fs';
import { basename, join } from 'node:path';
import { FarmError } from '../../base/errors.ts';
import { loadedLibraries } from '../../image/distros/nodejs.ts';

/** These belong to the loader that starts the program, so the image's own are used. */
const partsOfGlibc = /^(?:ld-linux|linux-vdso|libnss_|lib(?:c|m|dl|rt|pthread|resolv|util)\.so)/;

/** Copies the running Node.js to `bin/node` in `directory`, and its libraries to `lib/`. Throws `lab.server-vm`. */
export function copyNode(directory: string): void {
  if (process.arch !== 'x64')
    throw new FarmError(
      'lab.server-vm',
      `the server's virtual machine is x86-64, and cannot run this machine's Node.js, which is for ${process.arch}`,
      'run the command as root outside a container, or in a privileged one, where the server needs no virtual machine',
    );
  for (const name of ['bin', 'lib']) mkdirSync(join(directory, name), { recursive: true });
  copyFileSync(realpathSync(process.execPath), join(directory, 'bin/node'));
  for (const path of loadedLibraries().filter(isNeeded)) copyFileSync(path, join(directory, 'lib', basename(path)));
}

/** Native modules, whose names end in `.node`, come with farm. */
function isNeeded(path: string): boolean {
  return /\.so(?:\.\d+)*$/.test(path) && !partsOfGlibc.test(basename(path));
}
