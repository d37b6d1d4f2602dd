// Finds the firmware files that kernel modules name (modinfo(8)) in a root.
import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';

/**
 * Drivers whose cards do not work without firmware. Others name firmware too, and go on without it (r8169, e100, tg3) or find it in the card (cxgb3,
 * netxen_nic).
 */
const needy: ReadonlySet<string> = new Set(['bna', 'bnx2', 'bnx2x', 'liquidio', 'qed', 'typhoon']);

export interface Firmware {
  /** Contents of the files, by path from `directory`, packed as they are there, because the root's kernel reads them so. */
  readonly files: ReadonlyMap<string, Buffer>;
  /** Names of the modules that are of no use because none of their files is there, sorted. */
  readonly lacking: readonly string[];
}

/** Finds the firmware for `modules`, unpacked modules by name, in `directory`, which is lib/firmware of a root and may be missing. */
export function findFirmware(modules: ReadonlyMap<string, Buffer>, directory: string): Firmware {
  const present = firmwareIn(directory);
  const files = new Map<string, Buffer>();
  const lacking: string[] = [];
  for (const [module, bytes] of modules) {
    const patterns = firmwareNames(bytes).map(patternOf);
    const found = present.filter((path) => patterns.some((pattern) => pattern.test(path)));
    for (const path of found) files.set(path, readFileSync(join(directory, path)));
    if (found.length === 0 && needy.has(module)) lacking.push(module);
  }
  return { files, lacking: lacking.sort() };
}

/** Returns the `firmware=` entries of a module's .modinfo. Names with a `%` are only messages of the driver. */
function firmwareNames(module: Buffer): string[] {
  return [...module.toString('latin1').matchAll(/firmware=([^\0%]+)\0/g)].map(([, name = '']) => name);
}

/** Makes a pattern of a name that may have `*` and `?`, as a shell reads them. firmware_class also takes a file packed by xz or zstd. */
function patternOf(name: string): RegExp {
  const escaped = name
    .replace(/[.+^${}()|[\]\\]/g, '\\$&')
    .replaceAll('*', '[^/]*')
    .replaceAll('?', '[^/]');
  return new RegExp(`^${escaped}(\\.(xz|zst))?$`);
}

/** Lists the files in a directory of firmware. Links that lead out of it are left out: an imported root could publish the server's own files with them. */
export function firmwareIn(directory: string): string[] {
  if (!existsSync(directory)) return [];
  const top = join(realpathSync(dirname(directory)), basename(directory));
  if (realpathSync(directory) !== top) return [];
  return readdirSync(top, { recursive: true, encoding: 'utf8' }).filter((path) => {
    const full = join(top, path);
    return existsSync(full) && realpathSync(full).startsWith(`${top}/`) && statSync(full).isFile();
  });
}
