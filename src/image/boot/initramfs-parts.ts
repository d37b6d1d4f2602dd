// Splits an initramfs into a base and an archive for each driver, and joins those that one node needs. The kernel
// unpacks compressed archives that follow each other (early-userspace/buffer-format.rst).
import { existsSync, readFileSync, readSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import * as z from 'zod';
import { FarmError } from '../../base/errors.ts';
import { openDescriptor } from '../../base/files/descriptor.ts';
import { afterCpio, type CpioEntry, decodeCpio, encodeCpio } from '../formats/cpio.ts';
import { moduleName, readModuleIndex } from '../formats/modules.ts';
import { commonEntries, commonInitramfsFile } from './common-initramfs.ts';
import { firmwareOf } from './firmware.ts';
import { compress, compressDrivers, compressionOf, unpackInitramfs } from './initramfs-compression.ts';

export const partsFile = 'initramfs.parts';
export const partsIndexFile = 'initramfs.json';

/** Tells init that the initramfs lacks drivers. */
const partialMark = 'etc/farm/partial';

/** These are in the base, so that a node can change between the kinds of root. */
const rootModules = ['nfs', 'nfsv3', 'loop', 'nbd', 'squashfs', 'overlay'];

/** These are in the base too, since a node reports only the modules that its last initramfs had. */
const keyboardModules = ['usbhid', 'hid_generic'];

const rangeSchema = z.object({ offset: z.int().nonnegative(), bytes: z.int().nonnegative() });

/** The content of initramfs.json: where each part is in initramfs.parts. */
const indexSchema = z.object({
  base: rangeSchema,
  /** Modules in the base have no bytes. `needs` includes indirect dependencies. */
  modules: z.record(z.string(), rangeSchema.extend({ needs: z.array(z.string()) })),
});
export type PartsIndex = z.infer<typeof indexSchema>;

/** Returns undefined if the version in `directory` has no parts. Throws `image.damaged`. */
export function readPartsIndex(directory: string): PartsIndex | undefined {
  const path = join(directory, partsIndexFile);
  if (!existsSync(path)) return undefined;
  let index: PartsIndex;
  try {
    // biome-ignore lint/plugin/jsonParse: a schema validates it
    index = indexSchema.parse(JSON.parse(readFileSync(path, 'utf8')));
  } catch (error) {
    throw damaged(path, error);
  }
  const size = [index.base, ...Object.values(index.modules)].reduce((sum, { bytes }) => sum + bytes, 0);
  const parts = join(directory, partsFile);
  if (statSync(parts, { throwIfNoEntry: false })?.size !== size) throw damaged(parts);
  return index;
}

function damaged(path: string, cause?: unknown): FarmError {
  return new FarmError('image.damaged', `${path} is damaged`, 'build the image again', cause);
}

/**
 * Adds initramfs.parts and initramfs.json to a version that is being built, and initramfs.common if that differs from
 * the whole. Throws `program.*`.
 */
export async function splitInitramfs(building: string, epoch: number, signal: AbortSignal): Promise<void> {
  const path = join(building, 'initramfs');
  const whole = readFileSync(path);
  const compression = compressionOf(whole, path);
  const microcode = whole.subarray(0, whole.length - afterCpio(whole).length);
  const entries = decodeCpio(await unpackInitramfs(path, { signal }));
  const needs = dependenciesIn(entries);
  const inBase = new Set([...rootModules, ...keyboardModules].flatMap((name) => [name, ...(needs.get(name) ?? [])]));
  const files = filesByModule(entries);
  const drivers = new Map([...files].filter(([name]) => !inBase.has(name)));
  const moved = new Set([...drivers.values()].flat());
  const mark: CpioEntry = { path: partialMark, mode: 0o644, kind: 'file', data: Buffer.alloc(0) };
  const archiveOf = (part: readonly CpioEntry[]): Buffer => encodeCpio(withDirectories(part), epoch);
  const kept = [...entries.filter((entry) => !moved.has(entry)), mark];
  const common = commonEntries(entries, files, needs);
  const [base, commonBytes] = await Promise.all([
    compress(compression, 'base', archiveOf(kept), signal),
    common && compress(compression, 'whole', archiveOf(common), signal),
  ]);
  if (commonBytes !== undefined)
    writeFileSync(join(building, commonInitramfsFile), Buffer.concat([microcode, commonBytes]));
  const others = await compressDrivers(
    compression,
    [...drivers.values()].map(archiveOf),
    join(building, 'parts'),
    signal,
  );
  let offset = microcode.length + base.length;
  const index: PartsIndex = { base: { offset: 0, bytes: offset }, modules: {} };
  const sizes = new Map(drivers.keys().map((name, position) => [name, others[position]?.length ?? 0]));
  for (const name of new Set([...drivers.keys(), ...needs.keys()])) {
    const bytes = sizes.get(name) ?? 0;
    index.modules[name] = { offset, bytes, needs: needs.get(name) ?? [] };
    offset += bytes;
  }
  writeFileSync(join(building, partsFile), Buffer.concat([microcode, base, ...others]));
  writeFileSync(join(building, partsIndexFile), `${JSON.stringify(index)}\n`);
}

function dependenciesIn(entries: readonly CpioEntry[]): Map<string, string[]> {
  const table = entries.find(({ path }) => path.endsWith('/modules.dep'));
  const dep = table?.kind === 'file' ? Buffer.from(table.data).toString('latin1') : '';
  const { needs } = readModuleIndex({ dep, builtin: '', softdep: '', alias: '' });
  return new Map([...needs].map(([path, paths]) => [moduleName(path), paths.map(moduleName)]));
}

/** Returns each module with its firmware. */
function filesByModule(entries: readonly CpioEntry[]): Map<string, CpioEntry[]> {
  const top = 'lib/firmware/';
  const firmware = new Map(
    entries.flatMap((entry) =>
      entry.kind === 'file' && entry.path.startsWith(top) ? [[entry.path.slice(top.length), entry]] : [],
    ),
  );
  return new Map(
    entries.flatMap((entry) => {
      if (entry.kind !== 'file' || !entry.path.endsWith('.ko')) return [];
      const paths = firmwareOf(Buffer.from(entry.data), [...firmware.keys()]);
      return [[moduleName(entry.path), [entry, ...paths.flatMap((path) => firmware.get(path) ?? [])]]];
    }),
  );
}

function withDirectories(entries: readonly CpioEntry[]): Iterable<CpioEntry> {
  const all = new Map(entries.map((entry) => [entry.path, entry]));
  for (const { path } of all.values()) {
    const parent = dirname(path);
    if (parent !== '.' && !all.has(parent)) all.set(parent, { path: parent, mode: 0o755, kind: 'directory' });
  }
  return all.values();
}

/** Returns the fewest names that stand for these modules, sorted; undefined if the initramfs lacks one. */
export function leafModules(index: PartsIndex, names: readonly string[]): string[] | undefined {
  if (!names.every((name) => Object.hasOwn(index.modules, name))) return undefined;
  const implied = new Set(names.flatMap((name) => index.modules[name]?.needs ?? []));
  return [...new Set(names)].filter((name) => !implied.has(name) && index.modules[name]?.bytes !== 0).sort();
}

/** Returns the initramfs with these modules and what they need. Throws `image.damaged`. */
export function joinInitramfs(directory: string, index: PartsIndex, names: readonly string[]): Buffer {
  const all = new Set(names.flatMap((name) => [name, ...(index.modules[name]?.needs ?? [])]));
  const ranges = [index.base, ...[...all].flatMap((name) => index.modules[name] ?? [])];
  const joined = Buffer.alloc(ranges.reduce((sum, { bytes }) => sum + bytes, 0));
  using file = openDescriptor(join(directory, partsFile), 'r');
  let at = 0;
  for (const { offset, bytes } of ranges) {
    if (readSync(file.fd, joined, at, bytes, offset) !== bytes) throw damaged(join(directory, partsFile));
    at += bytes;
  }
  return joined;
}
