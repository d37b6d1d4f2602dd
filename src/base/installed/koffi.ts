// Loads koffi, the native module through which farm calls the C library (src/base/README.md#system-calls).
// The build copies its prebuilt binaries to dist/native/, and nodes get them beside the agent.
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type * as Koffi from 'koffi';
import { errorMessage, FarmError } from '../errors.ts';

/** The binary that nodes get. Their runtime is for x86-64, and has glibc. */
export const koffiForNodes = 'koffi-x64-glibc.node';

let loaded: typeof Koffi | undefined;
let copyDirectory: string | undefined;

/** Makes this thread load a copy. An upgrade of the server changes a node's files in place, which would crash it. */
export function loadKoffiFromCopyIn(directory: string): void {
  copyDirectory = directory;
}

/** Loads koffi at its first use. Throws `FarmError` `program.native`. */
export function koffi(): typeof Koffi {
  try {
    loaded ??= load();
    return loaded;
  } catch (error) {
    throw new FarmError(
      'program.native',
      `farm's native module, which calls the C library, cannot be loaded: ${errorMessage(error)}`,
      'install farm again, on a file system without noexec (farm docs getting-started/installation#architectures)',
      error,
    );
  }
}

function load(): typeof Koffi {
  const binary = findBinary();
  const module = { exports: {} };
  if (copyDirectory === undefined) process.dlopen(module, binary);
  else {
    const copy = join(copyDirectory, basename(binary));
    mkdirSync(copyDirectory, { recursive: true });
    try {
      writeFileSync(copy, readFileSync(binary), { mode: 0o700 });
      process.dlopen(module, copy);
    } finally {
      rmSync(copy, { force: true });
    }
  }
  const native = module.exports as typeof Koffi;
  // Both are koffi's maximum. Calls for disks that hang must not use up the first, and each call beyond the second
  // maps a stack of its own.
  native.config({ max_async_calls: 4096, resident_async_pools: 32 });
  return native;
}

function findBinary(): string {
  const name = `koffi-${process.arch}-glibc.node`;
  const here = import.meta.url;
  const directories = here.endsWith('.ts') ? ['../../../dist/native/'] : ['./', '../native/'];
  const found = directories.map((each) => fileURLToPath(new URL(each + name, here))).find((path) => existsSync(path));
  if (found === undefined) throw new Error(`${name} is missing`);
  return found;
}
