// Finds the firmware files that kernel modules name (modinfo(8)) in a root.
import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { FirmwareFiles } from './added-firmware.ts';

export interface Firmware {
  /** Contents by relative path, still compressed as the root's kernel expects. */
  readonly files: FirmwareFiles;
  /** The paths of those that are not from the root, by module. */
  readonly added: ReadonlyMap<string, readonly string[]>;
  /** Sorted names of modules that name firmware, and get none. Whether a device needs it shows only on the node. */
  readonly lacking: readonly string[];
}

/**
 * Finds firmware for the decompressed `modules` in a root's lib/firmware, which may not exist. A file that is not there
 * is taken from `extra`.
 */
export function findFirmware(
  modules: ReadonlyMap<string, Buffer>,
  directory: string,
  extra: FirmwareFiles = new Map(),
): Firmware {
  const present = firmwareIn(directory);
  const files = new Map<string, Buffer>();
  const added = new Map<string, string[]>();
  const lacking: string[] = [];
  for (const [module, bytes] of modules) {
    const patterns = firmwareNames(bytes).map(globToRegExp);
    const found = present.filter((path) => patterns.some((pattern) => pattern.test(path)));
    for (const path of found) files.set(path, readFileSync(join(directory, path)));
    const missing = patterns.filter((pattern) => !found.some((path) => pattern.test(path)));
    const taken = [...extra].filter(([path]) => missing.some((pattern) => pattern.test(path)));
    for (const [path, data] of taken) files.set(path, data);
    if (taken.length > 0) added.set(module, taken.map(([path]) => path).sort());
    if (found.length + taken.length === 0 && patterns.length > 0) lacking.push(module);
  }
  return { files, added, lacking: lacking.sort() };
}

/** Reads all files of a firmware directory, which may not exist. */
export function readFirmware(directory: string): FirmwareFiles {
  return new Map(firmwareIn(directory).map((path) => [path, readFileSync(join(directory, path))]));
}

/** Returns those of the `present` files that a decompressed module names. */
export function firmwareOf(module: Buffer, present: readonly string[]): string[] {
  const patterns = firmwareNames(module).map(globToRegExp);
  return present.filter((path) => patterns.some((pattern) => pattern.test(path)));
}

/** Returns the `firmware=` entries of .modinfo. Matches containing `%` are format strings. */
function firmwareNames(module: Buffer): string[] {
  return [...module.toString('latin1').matchAll(/firmware=([^\0%]+)\0/g)].map(([, name = '']) => name);
}

/** The kernel also looks in updates/ and in a directory with its release, and accepts the suffixes .xz and .zst. */
function globToRegExp(name: string): RegExp {
  const escaped = name
    .replace(/[.+^${}()|[\]\\]/g, '\\$&')
    .replaceAll('*', '[^/]*')
    .replaceAll('?', '[^/]');
  return new RegExp(`^(updates/)?(\\d+\\.\\d[^/]*/)?${escaped}(\\.(xz|zst))?$`);
}

/** Skips symlinks that leave the directory: an imported root could use them to expose server files. */
export function firmwareIn(directory: string): string[] {
  if (!existsSync(directory)) return [];
  const top = join(realpathSync(dirname(directory)), basename(directory));
  if (realpathSync(directory) !== top) return [];
  return readdirSync(top, { recursive: true, encoding: 'utf8' }).filter((path) => {
    const full = join(top, path);
    return existsSync(full) && realpathSync(full).startsWith(`${top}/`) && statSync(full).isFile();
  });
}
