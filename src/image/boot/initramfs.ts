// Builds the initramfs, a compressed cpio archive of busybox, images/initramfs, kernel modules and firmware. Any CPU
// microcode is prepended.

import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, normalize } from 'node:path';
import { FarmError } from '../../base/errors.ts';
import { removeTree } from '../../base/files/remove-tree.ts';
import { run } from '../../base/processes.ts';
import { type CpioEntry, cpioFile, decodeCpio, encodeCpio } from '../formats/cpio.ts';
import {
  formatModulesAlias,
  formatModulesDep,
  type ModuleChoice,
  type ModuleIndex,
  moduleName,
  plainModulePath,
  readModuleIndex,
  selectModules,
  withoutMissingModules,
} from '../formats/modules.ts';
import type { InitramfsFacts } from '../manifest.ts';
import { imagesSource } from '../recipe.ts';
import { publicKeyPath } from '../sign.ts';
import { isAtLeast } from '../versions.ts';
import { addedFirmwareIn, addedFirmwareList, type FirmwareFiles, formatAddedFirmware } from './added-firmware.ts';
import { packProgram } from './boot-pack.ts';
import { appletPaths } from './busybox.ts';
import { findFirmware } from './firmware.ts';
import { chooseCompression, compress, unpackInitramfs } from './initramfs-compression.ts';
import type { KernelConfig } from './kernel-config.ts';
import { microcodeArchive } from './microcode.ts';
import { busyboxLine, modprobeRules, readModprobeFiles } from './modprobe-config.ts';

const busyboxPath = 'bin/busybox';

/** Where kernels call modprobe, to load a PHY driver or a protocol on demand. Red Hat's and SUSE's use the second. */
const usualModprobePaths = ['/sbin/modprobe', '/usr/sbin/modprobe'];

export interface InitramfsOptions {
  /** Maps a path under lib/modules/RELEASE to a file on the server, if it exists. */
  readonly moduleFile: (path: string) => string | undefined;
  readonly release: string;
  /** Undefined if the root does not tell how its kernel was built. */
  readonly config: KernelConfig | undefined;
  /** The root, for its modprobe.d. */
  readonly rootDirectory: string;
  /** Directory lib/firmware of the root, which may be missing. */
  readonly firmwareDirectory: string;
  /** Firmware for the drivers whose files the root lacks. */
  readonly extraFirmware?: FirmwareFiles;
  readonly modules: ModuleChoice;
  /** Path of a statically linked busybox. */
  readonly busybox: string;
  /** Temporary directory for decompressing modules; must not exist. */
  readonly workDirectory: string;
  /** The farm's public key. If set, the initramfs boots only signed images (see sign.ts). */
  readonly modulus: string | undefined;
  /** Modification time of every file in the archive, in seconds since 1970. */
  readonly epoch: number;
  readonly onProgress: (detail: string) => void;
  readonly signal: AbortSignal;
}

/** The oldest kernel that gets a streamed root. Older ones, such as EL8's, have never been tried with it. */
const firstThatStreams = '5.7';

export interface Initramfs {
  readonly bytes: Buffer;
  /** The part of the image's manifest that describes the initramfs. */
  readonly about: InitramfsFacts;
}

/** Builds the initramfs reproducibly. Throws `FarmError` `image.kernel`, `image.module`, `initramfs.entry`, `program.*`. */
export async function buildInitramfs(options: InitramfsOptions): Promise<Initramfs> {
  const { moduleFile, release } = options;
  const compression = chooseCompression(release, options.config);
  const optionalTable = (name: string): string | undefined => {
    const file = moduleFile(name);
    return file !== undefined && existsSync(file) ? readFileSync(file, 'latin1') : undefined;
  };
  const table = (name: string): string => {
    const text = optionalTable(name);
    if (text !== undefined) return text;
    throw new FarmError(
      'image.kernel',
      `the modules of the kernel ${release} have no ${name}`,
      `run in the root: depmod ${release}`,
    );
  };
  const fullIndex = readModuleIndex({
    dep: table('modules.dep'),
    builtin: table('modules.builtin'),
    softdep: optionalTable('modules.softdep') ?? '',
    weakdep: optionalTable('modules.weakdep'),
    alias: table('modules.alias'),
  });
  const index = withoutMissingModules(fullIndex, (path) => moduleFile(path) === undefined);
  const chosen = selectModules(index, options.modules, await otherNicDrivers(options, index));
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
  // PID 1 needs /dev/console and /dev/null before devtmpfs is mounted.
  add({ path: 'dev/console', mode: 0o600, kind: 'character', major: 5, minor: 1 });
  add({ path: 'dev/null', mode: 0o666, kind: 'character', major: 1, minor: 3 });
  await addBusybox(options, add);
  add({ path: 'init', mode: 0o755, kind: 'file', data: readFileSync(join(imagesSource, 'initramfs/init')) });
  for (const name of ['udhcpc.script', 'report-stage', 'tpm-quote', 'trial-start', 'trial-watch'])
    add({ path: `etc/${name}`, mode: 0o755, kind: 'file', data: readFileSync(join(imagesSource, 'initramfs', name)) });
  const addText = (path: string, text: string): void =>
    add({ path, mode: 0o644, kind: 'file', data: Buffer.from(text, 'latin1') });
  addText('etc/farm/firmware-packages', readFileSync(join(imagesSource, 'initramfs/firmware-packages'), 'latin1'));
  for (const name of readdirSync(join(imagesSource, 'initramfs/init.d')).sort())
    addText(`init.d/${name}`, readFileSync(join(imagesSource, 'initramfs/init.d', name), 'latin1'));
  const program = packProgram();
  if (program !== undefined) add({ path: 'bin/farm-pack', mode: 0o755, kind: 'file', data: readFileSync(program) });
  if (options.modulus !== undefined) addText(publicKeyPath, `${options.modulus}\n`);
  const modules = `lib/modules/${options.release}`;
  const plain = await decompressModules(options, chosen);
  for (const [path, data] of plain)
    add({ path: `${modules}/${plainModulePath(path)}`, mode: 0o644, kind: 'file', data });
  const firmware = findFirmware(
    new Map([...plain].map(([path, data]) => [moduleName(path), data])),
    options.firmwareDirectory,
    options.extraFirmware,
  );
  if (firmware.added.size > 0) addText(addedFirmwareList, formatAddedFirmware(firmware.added));
  for (const [path, data] of firmware.files) add({ path: `lib/firmware/${path}`, mode: 0o644, kind: 'file', data });
  const names = new Set(chosen.map(moduleName));
  const modprobe = modprobeRules(readModprobeFiles(options.rootDirectory))
    .filter(({ module }) => names.has(module))
    .flatMap((rule) => busyboxLine(rule) ?? []);
  const linesWith = (start: RegExp): string => modprobe.map((line) => (start.test(line) ? `${line}\n` : '')).join('');
  addText('etc/modprobe.d/image.conf', linesWith(/^(options|blacklist) /));
  addText(`${modules}/modules.dep`, formatModulesDep(index, chosen));
  // At the end, an alias of modprobe.d wins.
  addText(`${modules}/modules.alias`, formatModulesAlias(index, chosen) + linesWith(/^alias /));
  const archive = encodeCpio(entries.values(), options.epoch);
  options.onProgress(`compressing ${Math.round(archive.length / 1e6)} MB`);
  const bytes = await compress(compression, 'whole', archive, options.signal);
  const hasModule = (name: string): boolean => names.has(name) || index.builtin.has(name);
  const about = {
    modules: chosen.length,
    unpackedBytes: archive.length,
    choice: options.modules,
    lacksFirmware: firmware.lacking,
    modprobe,
    usesPeers: program !== undefined,
    streamsRoot:
      program !== undefined && isAtLeast(release, firstThatStreams) && ['nbd', 'squashfs', 'overlay'].every(hasModule),
    opensTunnel: program !== undefined && hasModule('wireguard'),
    makesBond: hasModule('bonding'),
  };
  return { bytes: Buffer.concat([microcodeArchive(options.firmwareDirectory, options.epoch), bytes]), about };
}

/**
 * Extracts the static busybox from an initramfs for reuse; the server's own may be dynamically linked. Throws
 * `FarmError` `image.damaged`, `program.*`.
 */
export async function extractBusybox(initramfs: string, output: string, signal: AbortSignal): Promise<void> {
  const archive = await unpackInitramfs(initramfs, { signal });
  const busybox = cpioFile(archive, busyboxPath);
  if (busybox === undefined)
    throw new FarmError('image.damaged', `${initramfs} has no busybox`, 'build the image again');
  writeFileSync(output, busybox, { mode: 0o755 });
}

/** Returns the firmware that an initramfs has besides its root's. Throws `FarmError` `image.damaged`, `program.*`. */
export async function extractAddedFirmware(initramfs: string, signal: AbortSignal): Promise<FirmwareFiles> {
  const entries = decodeCpio(await unpackInitramfs(initramfs, { signal }));
  return new Map(addedFirmwareIn(entries).map(({ path, data }) => [path, data]));
}

/** Writes the modules of an initramfs and their tables into `directory`. Throws `FarmError` `image.damaged`, `program.*`. */
export async function extractModules(
  initramfs: string,
  release: string,
  directory: string,
  signal: AbortSignal,
): Promise<void> {
  const top = `lib/modules/${release}/`;
  mkdirSync(directory);
  // An initramfs does not list the modules that are built into its kernel.
  writeFileSync(join(directory, 'modules.builtin'), '');
  for (const entry of decodeCpio(await unpackInitramfs(initramfs, { signal }))) {
    if (entry.kind !== 'file' || !normalize(entry.path).startsWith(top)) continue;
    const path = join(directory, normalize(entry.path).slice(top.length));
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, entry.data);
  }
}

/** Adds busybox, and a link for each of its applets where busybox would install it or the kernel calls it. */
async function addBusybox(options: InitramfsOptions, add: (entry: CpioEntry) => void): Promise<void> {
  add({ path: busyboxPath, mode: 0o755, kind: 'file', data: readFileSync(options.busybox) });
  const modprobes = [...usualModprobePaths, options.config?.get('MODPROBE_PATH') ?? '']
    .filter((path) => /^(\/\w[\w.-]*)*\/modprobe$/.test(path))
    .map((path) => path.slice(1));
  for (const path of [...(await appletPaths(options.busybox, options.signal)), ...modprobes])
    if (path !== busyboxPath) add({ path, mode: 0o777, kind: 'symlink', target: `/${busyboxPath}` });
}

/**
 * Finds the drivers of wired NICs that are in staging, or that DKMS or an installer has added. Their directory does not
 * tell their class, so the kernel functions that they call have to. An added driver hides the kernel's own of its name.
 */
async function otherNicDrivers(options: InitramfsOptions, index: ModuleIndex): Promise<string[]> {
  if (options.modules === 'all' || !options.modules.includes('ethernet')) return [];
  const forDevices = new Set(index.aliases.flatMap(([alias, name]) => (/^(pci|usb):/.test(alias) ? [name] : [])));
  const isStaged = (path: string): boolean =>
    path.startsWith('kernel/drivers/staging/') && forDevices.has(moduleName(path));
  const candidates = [...index.needs]
    .filter(([path]) => !path.startsWith('kernel/') || isStaged(path))
    .filter(([, needs]) => !needs.map(moduleName).includes('cfg80211'))
    .map(([path]) => path);
  const modules = await decompressModules(options, candidates);
  return [...modules]
    .filter(([, data]) => data.includes('alloc_etherdev_mqs\0') || data.includes('usbnet_probe\0'))
    .map(([path]) => path);
}

/** Uncompressed modules load directly, and the archive as a whole compresses better. */
async function decompressModules(options: InitramfsOptions, chosen: readonly string[]): Promise<Map<string, Buffer>> {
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
      throw new FarmError(
        'image.module',
        `${other} is compressed in a format that farm does not support`,
        'use a kernel whose modules are plain, or compressed with xz, zstd or gzip',
      );
    const copies = new Map(
      chosen.flatMap((path, position) =>
        path.endsWith('.ko') ? [] : [[path, join(workDirectory, `${position}${path.slice(path.lastIndexOf('.ko'))}`)]],
      ),
    );
    for (const [path, copy] of copies) copyFileSync(fileOf(path), copy);
    // Modules are unpacked by one process per format, since spawning 300 would take longer than the work. Debian and
    // Red Hat use xz, Ubuntu and SUSE zstd, Alpine gzip.
    for (const [suffix, program] of [
      ['.xz', 'xz'],
      ['.zst', 'zstd'],
      ['.gz', 'gzip'],
    ] as const) {
      const packed = [...copies.values()].filter((copy) => copy.endsWith(suffix));
      if (packed.length > 0)
        await run(program, ['--decompress', '--quiet', '--', ...packed], { cwd: workDirectory, signal });
    }
    return new Map(chosen.map((path) => [path, readFileSync(plainModulePath(copies.get(path) ?? fileOf(path)))]));
  } finally {
    // biome-ignore lint/plugin/recursiveDeletion: it is in a build directory, whose name and lock say whose it is
    removeTree(workDirectory);
  }
}

/**
 * Returns the single kernel release in `modulesDirectory`, an image's /lib/modules. Throws `FarmError` `image.kernel`.
 */
export function kernelRelease(modulesDirectory: string): string {
  const releases = readdirSync(modulesDirectory);
  const [release] = releases;
  if (release === undefined || releases.length > 1) {
    throw new FarmError(
      'image.kernel',
      `the root has modules of ${releases.length} kernels (${releases.join(', ')}), but an image has only one kernel`,
      'remove kernels and their headers from packages: in the recipe, and name one with kernel:; DKMS gets its headers automatically',
    );
  }
  return release;
}
