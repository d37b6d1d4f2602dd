// Finds the firmware files that kernel modules name (modinfo(8)) in a root.
import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';

/**
 * Other drivers list firmware too, but work without it (r8169, e100, tg3) or load it from the NIC (cxgb3, netxen_nic).
 */
const driversRequiringFirmware: ReadonlySet<string> = new Set(['bna', 'bnx2', 'bnx2x', 'liquidio', 'qed', 'typhoon']);

export interface Firmware {
  /** Contents by relative path, still compressed as the root's kernel expects. */
  readonly files: ReadonlyMap<string, Buffer>;
  /** Sorted names of modules whose required firmware is missing. */
  readonly lacking: readonly string[];
}

/** Finds firmware for the decompressed `modules` in a root's lib/firmware, which may not exist. */
export function findFirmware(modules: ReadonlyMap<string, Buffer>, directory: string): Firmware {
  const present = firmwareIn(directory);
  const files = new Map<string, Buffer>();
  const lacking: string[] = [];
  for (const [module, bytes] of modules) {
    const found = firmwareOf(bytes, present);
    for (const path of found) files.set(path, readFileSync(join(directory, path)));
    if (found.length === 0 && driversRequiringFirmware.has(module)) lacking.push(module);
  }
  return { files, lacking: lacking.sort() };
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

/** Also matches .xz and .zst suffixes, which firmware_class accepts. */
function globToRegExp(name: string): RegExp {
  const escaped = name
    .replace(/[.+^${}()|[\]\\]/g, '\\$&')
    .replaceAll('*', '[^/]*')
    .replaceAll('?', '[^/]');
  return new RegExp(`^${escaped}(\\.(xz|zst))?$`);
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
