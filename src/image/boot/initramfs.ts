// Builds the initramfs: busybox, images/initramfs, kernel modules and firmware, as one packed cpio archive.
// The root's CPU microcode, if any, precedes it.
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { FarmError } from '../../base/errors.ts';
import { type RunOptions, run } from '../../base/processes.ts';
import type { ImageManifest } from '../built.ts';
import { afterCpio, type CpioEntry, cpioFile, encodeCpio } from '../formats/cpio.ts';
import {
  formatModulesAlias,
  formatModulesDep,
  type ModuleChoice,
  moduleName,
  plainModulePath,
  readModuleIndex,
  selectModules,
  withoutLost,
} from '../formats/modules.ts';
import { imagesSource } from '../recipe.ts';
import { publicKeyPath } from '../sign.ts';
import { appletPaths } from './busybox.ts';
import { findFirmware } from './firmware.ts';
import { microcodeArchive } from './microcode.ts';

const busyboxPath = 'bin/busybox';

export interface InitramfsOptions {
  /** Returns the file on this server for a path in the kernel's lib/modules/RELEASE, which has depmod's tables; undefined if the root has none there. */
  readonly moduleFile: (path: string) => string | undefined;
  readonly release: string;
  /** Directory lib/firmware of the root, which may be missing. */
  readonly firmwareDirectory: string;
  readonly modules: ModuleChoice;
  /** Path of a busybox that needs no library. */
  readonly busybox: string;
  /** Directory for modules while they are unpacked: it must not exist yet, and is removed. */
  readonly workDirectory: string;
  /** The farm's public key: an initramfs that has it boots nothing without a signature. See sign.ts. */
  readonly modulus: string | undefined;
  /** Modification time of every file in the archive, in seconds since 1970. */
  readonly epoch: number;
  readonly onProgress: (detail: string) => void;
  readonly signal: AbortSignal;
}

export interface Initramfs {
  readonly bytes: Buffer;
  /** The part of the image's manifest that describes the initramfs. */
  readonly about: ImageManifest['initramfs'];
}

/** Builds the initramfs; the same files give the same bytes. Throws `FarmError` `image.module`, `initramfs.entry`, `program.*`. */
export async function buildInitramfs(options: InitramfsOptions): Promise<Initramfs> {
  const { moduleFile, release } = options;
  const table = (name: string): string => {
    const file = moduleFile(name);
    if (file !== undefined && existsSync(file)) return readFileSync(file, 'latin1');
    throw new FarmError('image.kernel', `the modules of the kernel ${release} have no ${name}`, `run in the root: depmod ${release}`);
  };
  const whole = readModuleIndex({
    dep: table('modules.dep'),
    builtin: table('modules.builtin'),
    softdep: table('modules.softdep'),
    alias: table('modules.alias'),
  });
  const index = withoutLost(whole, (path) => moduleFile(path) === undefined);
  const chosen = selectModules(index, options.modules);
  options.onProgress(`${chosen.length} modules`);
  const entries = new Map<string, CpioEntry>();
  const add = (entry: CpioEntry): void => {
    for (let slash = entry.path.indexOf('/'); slash > 0; slash = entry.path.indexOf('/', slash + 1)) {
      const path = entry.path.slice(0, slash);
      if (!entries.has(path)) entries.set(path, { path, mode: 0o755, kind: 'directory' });
    }
    entries.set(entry.path, entry);
  };
  for (const path of ['dev', 'proc', 'sys', 'run', 'tmp', 'newroot']) add({ path, mode: 0o755, kind: 'directory' });
  // Process 1 needs its console, and a target for its first redirections, before devtmpfs is mounted.
  add({ path: 'dev/console', mode: 0o600, kind: 'character', major: 5, minor: 1 });
  add({ path: 'dev/null', mode: 0o666, kind: 'character', major: 1, minor: 3 });
  await addBusybox(options, add);
  add({ path: 'init', mode: 0o755, kind: 'file', data: readFileSync(join(imagesSource, 'initramfs/init')) });
  add({ path: 'etc/udhcpc.script', mode: 0o755, kind: 'file', data: readFileSync(join(imagesSource, 'initramfs/udhcpc.script')) });
  add({ path: 'etc/report-stage', mode: 0o755, kind: 'file', data: readFileSync(join(imagesSource, 'initramfs/report-stage')) });
  if (options.modulus !== undefined) add({ path: publicKeyPath, mode: 0o644, kind: 'file', data: Buffer.from(`${options.modulus}\n`) });
  const modules = `lib/modules/${options.release}`;
  const plain = await plainModules(options, chosen);
  for (const [path, data] of plain) add({ path: `${modules}/${plainModulePath(path)}`, mode: 0o644, kind: 'file', data });
  const firmware = findFirmware(new Map([...plain].map(([path, data]) => [moduleName(path), data])), options.firmwareDirectory);
  for (const [path, data] of firmware.files) add({ path: `lib/firmware/${path}`, mode: 0o644, kind: 'file', data });
  add({ path: `${modules}/modules.dep`, mode: 0o644, kind: 'file', data: Buffer.from(formatModulesDep(index, chosen), 'latin1') });
  add({ path: `${modules}/modules.alias`, mode: 0o644, kind: 'file', data: Buffer.from(formatModulesAlias(index, chosen), 'latin1') });
  const archive = encodeCpio(entries.values(), options.epoch);
  options.onProgress(`compressing ${Math.round(archive.length / 1e6)} MB`);
  // zstd unpacks five times as fast as xz, and packs better than gzip. Level 19 would save an eighth of the size, and take half a minute more of each build. One
  // thread, because the number of threads must not show in the output.
  const bytes = await run('zstd', ['-12', '--single-thread', '-q', '-c'], { input: archive, signal: options.signal });
  const about = { modules: chosen.length, unpackedBytes: archive.length, choice: options.modules, lacksFirmware: firmware.lacking };
  return { bytes: Buffer.concat([microcodeArchive(options.firmwareDirectory, options.epoch), bytes]), about };
}

/** Returns the main cpio archive of an initramfs file, without the microcode. Throws `program.*`. */
export function unpackInitramfs(path: string, options: Pick<RunOptions, 'signal'> = {}): Promise<Buffer> {
  return run('zstd', ['--decompress', '--stdout', '--quiet'], { ...options, input: afterCpio(readFileSync(path)) });
}

/**
 * Writes the busybox of an initramfs to `output`, to build another one with it: it needs no library, unlike perhaps this server's own. Throws `FarmError`
 * `image.damaged`, `program.*`.
 */
export async function extractBusybox(initramfs: string, output: string, signal: AbortSignal): Promise<void> {
  const archive = await unpackInitramfs(initramfs, { signal });
  const busybox = cpioFile(archive, busyboxPath);
  if (busybox === undefined) throw new FarmError('image.damaged', `${initramfs} has no busybox`, 'build the image again');
  writeFileSync(output, busybox, { mode: 0o755 });
}

/** Adds busybox, and a link for each of its applets where busybox would install it. */
async function addBusybox(options: InitramfsOptions, add: (entry: CpioEntry) => void): Promise<void> {
  add({ path: busyboxPath, mode: 0o755, kind: 'file', data: readFileSync(options.busybox) });
  for (const path of await appletPaths(options.busybox, options.signal))
    if (path !== busyboxPath) add({ path, mode: 0o777, kind: 'symlink', target: `/${busyboxPath}` });
}

/** Returns the modules' bytes without the compression that Debian gives each: kernel and busybox take them as they are, and the archive packs better. */
async function plainModules(options: InitramfsOptions, chosen: readonly string[]): Promise<Map<string, Buffer>> {
  const { moduleFile, workDirectory, signal } = options;
  const fileOf = (path: string): string => {
    const file = moduleFile(path);
    if (file === undefined) throw new Error(`${path} was chosen, and is not there`);
    return file;
  };
  mkdirSync(workDirectory);
  try {
    const other = chosen.find((path) => !/\.ko(\.(xz|zst|gz))?$/.test(path));
    if (other !== undefined)
      throw new FarmError('image.module', `${other} is compressed in a way that is not known here`, 'name a kernel package of Debian or Ubuntu in the recipe');
    const copies = new Map(
      chosen.flatMap((path, position) => (path.endsWith('.ko') ? [] : [[path, join(workDirectory, `${position}${path.slice(path.lastIndexOf('.ko'))}`)]])),
    );
    for (const [path, copy] of copies) copyFileSync(fileOf(path), copy);
    // All modules are unpacked by the same process, because starting three hundred would take longer than the work. Debian packs modules by xz, Ubuntu by zstd, Alpine by gzip.
    for (const [suffix, program] of [
      ['.xz', 'xz'],
      ['.zst', 'zstd'],
      ['.gz', 'gzip'],
    ] as const) {
      const packed = [...copies.values()].filter((copy) => copy.endsWith(suffix));
      if (packed.length > 0) await run(program, ['--decompress', '--quiet', '--', ...packed], { cwd: workDirectory, signal });
    }
    return new Map(chosen.map((path) => [path, readFileSync(plainModulePath(copies.get(path) ?? fileOf(path)))]));
  } finally {
    rmSync(workDirectory, { recursive: true, force: true });
  }
}

/** Returns the only kernel release that has modules in `modulesDirectory`, /lib/modules of a root. Throws `FarmError` `image.kernel`. */
export function kernelRelease(modulesDirectory: string): string {
  const releases = readdirSync(modulesDirectory);
  const [release] = releases;
  if (release === undefined || releases.length > 1) {
    throw new FarmError(
      'image.kernel',
      `the root has modules of ${releases.length} kernels (${releases.join(', ')}) and needs those of one`,
      'list no kernel under packages; kernel: names it',
    );
  }
  return release;
}
