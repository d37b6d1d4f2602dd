// Creates an image from an existing root file system. The kernel is the root's own or another image's; loaders always
// come from another image.
import type { KeyObject } from 'node:crypto';
import { copyFileSync, cpSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { FarmError } from '../../base/errors.ts';
import { readInput } from '../../base/files/read-input.ts';
import { buildInitramfs } from '../boot/initramfs.ts';
import { readKernelConfig } from '../boot/kernel-config.ts';
import { addModules, copyBootFiles, type KernelDonor } from '../boot/kernel-from.ts';
import { isLoaderPackage, writeNetBootImage } from '../boot/loader-packages.ts';
import { chooseKernel, moduleFiles, type RootKernel, releaseInKernel } from '../boot/root-kernel.ts';
import { translateImageError } from '../failure.ts';
import { formatMtree, type ManifestEntry } from '../formats/mtree.ts';
import { type BuiltImage, type ImageManifest, squashfsFile } from '../manifest.ts';
import { blobStoreName } from '../oci/blob-store.ts';
import type { ContainerSource } from '../oci/import-source.ts';
import { unpackContainer } from '../oci/unpack-container.ts';
import type { OnProgress } from '../progress.ts';
import { openBuildDirectory, removeBuild } from '../publish.ts';
import { loadRecipe } from '../recipe.ts';
import type { RootFiles } from '../root/links.ts';
import { assertRootAtTop } from '../root/nested-root.ts';
import { type RootSource, readRoot } from '../root/root-source.ts';
import { RootWriter } from '../root/root-writer.ts';
import { createSizeCheck } from '../root/size-limits.ts';
import { packSquashfs, requireSquashTools } from '../root/squash.ts';
import { type Unpacked, unpack } from '../root/unpack-root.ts';
import { publicModulus } from '../sign.ts';
import { installedPackages } from './build.ts';
import { finalizeImage } from './finalize.ts';
import { findMaskedUnits } from './masked-units.ts';
import { findMissingPrograms, hasApt, type MissingProgram } from './missing-programs.ts';
import {
  findNfsLimitations,
  type NfsLimitation,
  programsWithCapabilities,
  withoutLabelled,
} from './nfs-limitations.ts';

export interface ImportOptions {
  /** Directory of the image, `images/NAME`. */
  readonly imageDirectory: string;
  readonly name: string;
  readonly source: RootSource | ContainerSource;
  /** A release in the root's /boot (default: the newest), or an image to copy kernel, modules and initramfs from. */
  readonly kernel: string | undefined | KernelDonor;
  /** Path of a statically linked busybox. */
  readonly busybox: string;
  /** Image version to copy the boot loaders from. */
  readonly loaders: { readonly directory: string; readonly manifest: ImageManifest };
  readonly signingKey: KeyObject | undefined;
  readonly onProgress: OnProgress;
  readonly signal: AbortSignal;
}

export interface ImportedImage extends BuiltImage {
  /** Required programs missing from the root. */
  readonly lacks: readonly MissingProgram[];
  /** True if the image has apt-get to install the missing programs with. */
  readonly hasApt: boolean;
  readonly unkept: readonly NfsLimitation[];
  /** Units that nodes need, but that the root masks. */
  readonly maskedUnits: readonly string[];
}

/**
 * Builds the image and makes it current. Throws `FarmError` (`image.*`, `program.*`) or the abort reason, leaving the
 * current version unchanged.
 */
export async function importImage(options: ImportOptions): Promise<ImportedImage> {
  const { imageDirectory, name, kernel, loaders, signingKey, onProgress, signal } = options;
  if (typeof kernel !== 'object') requireStatic(options.busybox);
  await requireSquashTools();
  const building = openBuildDirectory(imageDirectory);
  try {
    if (typeof kernel === 'object') await copyBootFiles(building, kernel, signingKey);
    onProgress('[1/4] Unpack the root');
    const rootDirectory = join(building, 'root');
    const { root, attributes, lost, origin } = await unpackRoot(options, building, rootDirectory);
    if (root.entry(containerMark)?.kind !== 'directory') root.remove(containerMark);
    if (typeof kernel === 'object') await addModules(root, kernel);
    const entries = root.finish();
    const files = new Map(entries.map((entry) => [entry.path, entry]));
    writeFileSync(join(building, 'root.mtree'), formatMtree(entries));
    const kernelIn = (wanted: string | undefined): RootKernel =>
      chooseKernel(files, wanted, (path) => releaseInKernel(join(rootDirectory, path)));
    if (typeof kernel !== 'object') kernelIn(kernel); // fail early
    onProgress('[2/4] Pack the root');
    const epoch = entries.reduce((latest, { mtime }) => Math.max(latest, mtime.seconds), 0);
    const output = join(building, squashfsFile);
    await packSquashfs({
      entries,
      attributes,
      rootDirectory,
      output,
      epoch,
      onProgress: (done) => onProgress('[2/4] Pack the root', undefined, done),
      signal,
    });
    onProgress('[3/4] Build the initramfs');
    const packages = files.get('var/lib/dpkg/status')?.kind === 'file' ? installedPackages(building) : {};
    const boot =
      typeof kernel === 'object'
        ? kernel.manifest
        : await makeBootFiles(options, building, kernelIn(kernel), files, epoch, packages);
    cpSync(join(loaders.directory, 'loaders'), join(building, 'loaders'), { recursive: true });
    writeNetBootImage(building);
    onProgress('[4/4] Publish');
    const about = {
      name,
      suite: suiteOf(rootDirectory, files),
      epoch,
      kernel: boot.kernel,
      origin,
      root: { paths: entries.length, bytes: root.bytes },
      initramfs: boot.initramfs,
      packages,
      bootPackages: Object.fromEntries(
        Object.entries(loaders.manifest.bootPackages).filter(([each]) => isLoaderPackage(each)),
      ),
      lostAttributes: withoutLabelled(lost, attributes),
    };
    const selinux =
      files.get('etc/selinux/config')?.kind === 'file'
        ? readInput(join(rootDirectory, 'etc/selinux/config')).toString('latin1')
        : undefined;
    return {
      ...(await finalizeImage(building, imageDirectory, about, signingKey, signal)),
      lacks: findMissingPrograms(files),
      hasApt: hasApt(files),
      unkept: findNfsLimitations(name, programsWithCapabilities(attributes, entries), selinux),
      maskedUnits: findMaskedUnits(files),
    };
  } catch (error) {
    removeBuild(building);
    throw translateImageError(error, imageDirectory);
  }
}

/** Copies the kernel and builds the initramfs from the root's own modules. */
async function makeBootFiles(
  { busybox, signingKey, onProgress, signal }: ImportOptions,
  building: string,
  { release, modules, path }: RootKernel,
  files: RootFiles,
  epoch: number,
  packages: ImageManifest['packages'],
): Promise<Pick<ImageManifest, 'kernel' | 'initramfs'>> {
  const initramfs = await buildInitramfs({
    moduleFile: moduleFiles(files, join(building, 'root'), modules),
    release,
    config: readKernelConfig(files, join(building, 'root'), release),
    rootDirectory: join(building, 'root'),
    firmwareDirectory: join(building, 'root', modules, '../../firmware'),
    modules: loadRecipe('debian-13').modules,
    busybox,
    workDirectory: join(building, 'modules'),
    modulus: signingKey === undefined ? undefined : publicModulus(signingKey),
    epoch,
    onProgress: (detail) => onProgress('[3/4] Build the initramfs', detail),
    signal,
  });
  writeFileSync(join(building, 'initramfs'), initramfs.bytes);
  copyFileSync(join(building, 'root', path), join(building, 'kernel'));
  return {
    kernel: { release, package: `linux-image-${release}`, packageVersion: packages[`linux-image-${release}`] ?? '' },
    initramfs: initramfs.about,
  };
}

async function unpackRoot(
  { source, imageDirectory, signal, onProgress }: ImportOptions,
  building: string,
  directory: string,
): Promise<Unpacked & { root: RootWriter; origin?: string }> {
  // Container images need no running size check, because their size is checked before extraction.
  const root =
    source.kind === 'container'
      ? new RootWriter(directory)
      : new RootWriter(directory, createSizeCheck(building, source.maxBytes));
  const epoch = { seconds: 0, nanoseconds: 0 };
  // An archive may omit directory entries, including the top-level one.
  root.addDirectory('.', { mode: 0o755, uid: 0, gid: 0, mtime: epoch });
  if (source.kind === 'container') {
    const onDetail = (detail: string, fraction?: number): void => onProgress('[1/4] Unpack the root', detail, fraction);
    const places = { workDirectory: join(building, 'container'), store: join(dirname(imageDirectory), blobStoreName) };
    const unpacked = await unpackContainer({ source, root, ...places, env: process.env, onProgress: onDetail, signal });
    addMountPoints(root);
    return { root, ...unpacked };
  }
  const onEntry = (count: number): void => {
    if (count % 100 === 0) onProgress('[1/4] Unpack the root', `${count} paths, ${Math.round(root.bytes / 1e6)} MB`);
  };
  const route = (path: string) => {
    if (path !== '.') root.addParents(path, epoch);
    return { writer: root, path };
  };
  // Exclude the farm, with its keys and this build, in case it is inside the source. images/ may be a symlink to
  // another disk.
  const own = [join(imageDirectory, '../..'), dirname(imageDirectory)];
  const unpacked = await readRoot(source, own, signal, (tar) => unpack(tar, { route, onEntry }));
  assertRootAtTop(root, source.path, source.kind);
  addMountPoints(root);
  return { root, ...unpacked };
}

/** Adds the mount points needed to boot, which container images and archives of live systems omit. */
function addMountPoints(root: RootWriter): void {
  const metadata = { uid: 0, gid: 0, mtime: { seconds: 0, nanoseconds: 0 } };
  for (const path of ['dev', 'proc', 'run', 'sys', 'tmp'])
    if (!root.has(path)) root.addDirectory(path, { ...metadata, mode: path === 'tmp' ? 0o1777 : 0o755 });
}

/** Left by `docker export` and `docker commit`. It makes systemd assume a container and skip udev and logins. */
const containerMark = '.dockerenv';

/** Returns the Debian code name from os-release(5), falling back to the OS name. */
function suiteOf(rootDirectory: string, files: ReadonlyMap<string, ManifestEntry>): string {
  const path = ['etc/os-release', 'usr/lib/os-release'].find((each) => files.get(each)?.kind === 'file');
  const text = path === undefined ? '' : readInput(join(rootDirectory, path)).toString();
  const value = (key: string): string | undefined => new RegExp(`^${key}="?([^"\\n]+)`, 'm').exec(text)?.[1];
  return value('VERSION_CODENAME') ?? value('ID') ?? 'unknown';
}

/** Throws `image.busybox` if the binary has an ELF interpreter; the initramfs has no shared libraries. */
function requireStatic(path: string): void {
  const bytes = readInput(path);
  const headers =
    bytes.length >= 64 && bytes.toString('latin1', 1, 4) === 'ELF' && bytes[4] === 2 ? bytes.readUInt16LE(56) : 0;
  const interpreter = 3;
  const kinds = Array.from({ length: headers }, (_, index) =>
    bytes.readUInt32LE(Number(bytes.readBigUInt64LE(32)) + index * bytes.readUInt16LE(54)),
  );
  if (headers > 0 && !kinds.includes(interpreter)) return;
  throw new FarmError(
    'image.busybox',
    `${path} is not a statically linked 64-bit program`,
    'apt-get install busybox-static, or name another with --busybox',
  );
}
