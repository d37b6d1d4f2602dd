// Creates a new image version from changes made in a chroot (enter.ts). Reuses the loaders and, if unaffected, the
// kernel and initramfs. An update also gives it today's initramfs and Node.js.
import type { KeyObject } from 'node:crypto';
import { copyFileSync, cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { FarmError } from '../../base/errors.ts';
import { runtimeDirectory } from '../../base/installed/runtime.ts';
import { buildInitramfs, extractAddedFirmware, extractBusybox, extractModules } from '../boot/initramfs.ts';
import { readKernelConfig } from '../boot/kernel-config.ts';
import { writeNetBootImage } from '../boot/loader-packages.ts';
import { isModprobeDirectory } from '../boot/modprobe-config.ts';
import { chooseKernel, isKernelPath, moduleFiles, type RootKernel, releaseInKernel } from '../boot/root-kernel.ts';
import { pathChanges } from '../difference.ts';
import { neededKernelArgs } from '../distros/kernel-args.ts';
import { type NodeSources, nodeFrom } from '../distros/kit.ts';
import { nodeVersionIn } from '../distros/nodejs.ts';
import { RootView } from '../distros/root-view.ts';
import { addRuntime, allPrograms, collectRuntime, type RuntimeFiles } from '../distros/runtime.ts';
import { useOwnLoaders, withoutSignedLoaders } from '../distros/secure-boot.ts';
import { hasInRuntime, startsAgent } from '../distros/traits.ts';
import type { ModuleChoice } from '../formats/modules.ts';
import { formatMtree, type ManifestEntry, parseMtree } from '../formats/mtree.ts';
import {
  type BuiltImage,
  type ImageManifest,
  type InitramfsPart,
  initramfsPartOf,
  manifestFormat,
} from '../manifest.ts';
import type { OnProgress } from '../progress.ts';
import { type NewVersionLink, removeBuild } from '../publish.ts';
import type { RootFiles } from '../root/links.ts';
import { RootWriter } from '../root/root-writer.ts';
import { requireSquashTools } from '../root/squash.ts';
import { unpack } from '../root/unpack-root.ts';
import { isSignedWith, publicModulus, readImageKey } from '../sign.ts';
import { installedPackages } from './build.ts';
import { withContentTime } from './content-time.ts';
import { type ImageChroot, readChangedRoot } from './enter.ts';
import { finalizeImage } from './finalize.ts';
import { dropFontCaches } from './font-caches.ts';
import { programsWithCapabilities } from './nfs-limitations.ts';
import { packRoot } from './pack-root.ts';

export interface ChangeOptions {
  readonly inside: ImageChroot;
  /** The version in which the commands ran. */
  readonly from: { readonly directory: string; readonly version: string; readonly manifest: ImageManifest };
  /** The build directory, which contains `inside`. */
  readonly building: string;
  readonly imageDirectory: string;
  /** The module classes for a new initramfs. */
  readonly modules: ModuleChoice;
  /** If set, this is an update: the version gets a new initramfs, and the Node.js from there. */
  readonly update?: NodeSources | undefined;
  /** From `prepareCommit`. */
  readonly signingKey: KeyObject | undefined;
  /** Default: `current`. */
  readonly link?: NewVersionLink;
  readonly onProgress: OnProgress;
  readonly signal: AbortSignal;
}

/**
 * Returns the signing key, if any. Call before running commands, so that a failing commit does not lose their work.
 * Throws `FarmError` `image.key`, `image.unsigned`, `program.missing`.
 */
export async function prepareCommit(
  image: string,
  { directory, version }: ChangeOptions['from'],
  keyPath: string,
): Promise<KeyObject | undefined> {
  await requireSquashTools();
  const key = readImageKey(keyPath);
  if (await isSignedWith(key, directory)) return key;
  const why = key === undefined ? 'is signed, and the farm has no key any more' : "is not signed with the farm's key";
  throw new FarmError(
    'image.unsigned',
    `image ${image}/${version} ${why}`,
    `build it again: farm image build ${image}; or inspect it with --discard`,
  );
}

interface ChangedImage extends BuiltImage {
  /** Programs that have gained file capabilities, which they lose on an NFS root. */
  readonly losingCapabilities: readonly string[];
}

const steps = ['[1/4] Read the changes', '[2/4] Pack the root', '[3/4] Kernel and initramfs', '[4/4] Publish'] as const;

/**
 * Publishes the changes as a new version. `close` removes the chroot. Throws `FarmError` `image.*`, `program.*`
 * or the abort reason.
 */
export async function commitChanges(options: ChangeOptions, close: () => void): Promise<ChangedImage> {
  const { from, building, inside, onProgress, signal } = options;
  const { manifest } = from;
  onProgress(steps[0]);
  const before = parseMtree(readFileSync(join(from.directory, 'root.mtree')));
  const runtime = await renewedRuntime(options, RootView.of(join(from.directory, 'root'), before));
  const isReplaced = (path: string): boolean => runtime !== undefined && path.startsWith(`${runtimeDirectory}/`);
  const root = new RootWriter(join(building, 'root'));
  const onEntry = (count: number): void => {
    if (count % 100 === 0) onProgress(steps[0], `${count} paths`);
  };
  const { attributes, lost } = await readChangedRoot(inside, manifest.epoch, signal, (tar) =>
    unpack(tar, { route: (path) => (isReplaced(path) ? undefined : { writer: root, path }), onEntry }),
  );
  close();
  if (runtime !== undefined) await addRuntime(root, runtime);
  const written = [...root.paths()].flatMap((path) => root.entry(path) ?? []);
  const changed = pathChanges(before, written).map(({ path }) => path);
  dropFontCaches(root, changed);
  const entries = preserveTimes(before, root.finish(), manifest.epoch);
  writeFileSync(join(building, 'root.mtree'), formatMtree(entries));
  onProgress(steps[1]);
  const rootDirectory = join(building, 'root');
  const files = new Map(entries.map((entry) => [entry.path, entry]));
  const { release } = hasNewKernel(before, entries) ? newestKernel(files, rootDirectory) : manifest.kernel;
  const config = readKernelConfig(files, rootDirectory, release);
  const packing = { entries, attributes, rootDirectory, building, epoch: manifest.epoch };
  await packRoot({ ...packing, onProgress: (done) => onProgress(steps[1], undefined, done), signal }, release, config);
  onProgress(steps[2]);
  const boot = await updateBootFiles(options, before, entries);
  const view = RootView.of(rootDirectory, entries);
  const mayNeedOthers = hasNewKernel(before, entries) || changed.some((path) => /(shim|grub)[^/]*\.efi/.test(path));
  const hasOwnLoaders =
    mayNeedOthers && useOwnLoaders(view, join(building, 'loaders'), readFileSync(join(building, 'kernel')));
  onProgress(steps[3]);
  const hasPackages = entries.some(({ path, kind }) => path === 'var/lib/dpkg/status' && kind === 'file');
  const packages = hasPackages ? installedPackages(building) : manifest.packages;
  const kernelPackage = packages[`linux-image-${boot.release}`];
  const kernel =
    boot.release === manifest.kernel.release
      ? manifest.kernel
      : { release: boot.release, package: `linux-image-${boot.release}`, packageVersion: kernelPackage ?? '' };
  const { suite, epoch, origin } = manifest;
  const root_ = { paths: entries.length, bytes: root.bytes };
  const image = await finalizeImage(
    building,
    options.imageDirectory,
    {
      name: inside.image,
      suite,
      epoch,
      origin,
      nodejs: nodeVersionIn(view),
      kernel,
      kernelArgs: neededKernelArgs(view, release, config),
      bootPackages: hasOwnLoaders ? withoutSignedLoaders(manifest.bootPackages) : manifest.bootPackages,
      root: root_,
      ...initramfsPartOf(boot),
      packages,
      lostAttributes: lost,
      from: from.version,
    },
    options.signingKey,
    signal,
    options.link,
  );
  const known = new Set(manifest.lostAttributes);
  const losingCapabilities = programsWithCapabilities(attributes, entries).filter((path) => !known.has(path));
  return { ...image, losingCapabilities };
}

/** Returns the whole runtime of an updated version, or undefined if that of `root` stays. */
async function renewedRuntime(
  { update, building, signal }: ChangeOptions,
  root: RootView,
): Promise<RuntimeFiles | undefined> {
  if (update === undefined || !startsAgent(root)) return undefined;
  const supplied = allPrograms.filter((program) => hasInRuntime(root, program));
  return new Map([...collectRuntime([root], supplied).files, ...(await nodeFrom(update, building, signal))]);
}

/**
 * Restores the mtimes of unchanged paths, including directories whose entries changed. An edited file whose time was
 * clamped to `epoch` gets another, if its size does not tell of the change.
 */
export function preserveTimes(
  before: readonly ManifestEntry[],
  after: readonly ManifestEntry[],
  epoch = Number.POSITIVE_INFINITY,
): ManifestEntry[] {
  const changed = new Set(pathChanges(before, after).map(({ path }) => path));
  const earlier = new Map(before.map((entry) => [entry.path, entry]));
  return after.map((entry) => {
    const old = earlier.get(entry.path);
    if (!changed.has(entry.path)) return { ...entry, mtime: old?.mtime ?? entry.mtime };
    return old?.size === entry.size && entry.mtime.seconds >= epoch ? withContentTime(entry) : entry;
  });
}

/** Returns true if the root has a kernel that is new or has changed. */
function hasNewKernel(before: readonly ManifestEntry[], after: readonly ManifestEntry[]): boolean {
  return pathChanges(before, after).some(({ path, change }) => change !== 'removed' && isKernelPath(path));
}

function newestKernel(files: RootFiles, root: string): RootKernel {
  return chooseKernel(files, undefined, (path) => releaseInKernel(join(root, path)));
}

/** Returns true if modules, their firmware or modprobe.d changed. A busybox root has modules only in its initramfs. */
function hasNewModules(release: string, before: readonly ManifestEntry[], after: readonly ManifestEntry[]): boolean {
  const changes = pathChanges(before, after);
  const hasNew = (directory: string): boolean =>
    changes.some(({ path }) => [`usr/lib/${directory}/`, `lib/${directory}/`].some((top) => path.startsWith(top)));
  const hasNewOptions = changes.some(({ path }) => isModprobeDirectory(dirname(path)));
  return (
    hasNew(`modules/${release}`) ||
    ((hasNew('firmware') || hasNewOptions) &&
      after.some(({ path }) => path.endsWith(`lib/modules/${release}/modules.dep`)))
  );
}

/**
 * Reuses the old kernel unless a package installed a new one in /boot. Reuses the old initramfs unless its modules
 * changed, or this is an update.
 */
export async function updateBootFiles(
  {
    from,
    building,
    modules: choice,
    update,
    signingKey,
    onProgress,
    signal,
  }: Omit<ChangeOptions, 'inside' | 'imageDirectory'>,
  before: readonly ManifestEntry[],
  after: readonly ManifestEntry[],
): Promise<{ readonly release: string } & InitramfsPart> {
  const { manifest, directory } = from;
  cpSync(join(directory, 'loaders'), join(building, 'loaders'), { recursive: true });
  const isNew = hasNewKernel(before, after);
  const files = new Map(after.map((entry) => [entry.path, entry]));
  const root = join(building, 'root');
  const own = isNew ? newestKernel(files, root) : undefined;
  const { release } = own ?? manifest.kernel;
  const hasSameDrivers = !isNew && !hasNewModules(release, before, after);
  if (hasSameDrivers && update === undefined) {
    for (const name of ['kernel', 'initramfs', 'kernel.nbi']) copyFileSync(join(directory, name), join(building, name));
    return { release, ...initramfsPartOf(manifest) };
  }
  copyFileSync(own === undefined ? join(directory, 'kernel') : join(root, own.path), join(building, 'kernel'));
  const modules = ['usr/lib/modules', 'lib/modules']
    .map((path) => `${path}/${release}`)
    .find((path) => files.has(`${path}/modules.dep`));
  if (modules === undefined && !hasSameDrivers) {
    throw new FarmError(
      'image.kernel',
      `the root has no modules of its kernel ${release} any more`,
      `run depmod ${release} in it, or leave its modules alone`,
    );
  }
  const busybox = join(building, 'busybox');
  await extractBusybox(join(directory, 'initramfs'), busybox, signal);
  // A busybox root has its modules only in the initramfs, which has just the chosen ones.
  const extracted = join(building, 'extracted');
  if (modules === undefined) await extractModules(join(directory, 'initramfs'), release, extracted, signal);
  const initramfs = await buildInitramfs({
    moduleFile: modules === undefined ? (path) => join(extracted, path) : moduleFiles(files, root, modules),
    release,
    config: readKernelConfig(files, root, release),
    rootDirectory: root,
    firmwareDirectory: join(root, modules ?? `lib/modules/${release}`, '../../firmware'),
    extraFirmware: await extractAddedFirmware(join(directory, 'initramfs'), signal),
    modules: modules === undefined ? 'all' : choice,
    busybox,
    workDirectory: join(building, 'modules'),
    modulus: signingKey === undefined ? undefined : publicModulus(signingKey),
    epoch: manifest.epoch,
    onProgress: (detail) => onProgress(steps[2], detail),
    signal,
  });
  rmSync(busybox);
  // biome-ignore lint/plugin/recursiveDeletion: it is in a build directory, whose name and lock say whose it is
  removeBuild(extracted);
  writeFileSync(join(building, 'initramfs'), initramfs.bytes);
  writeNetBootImage(building);
  return { release, format: manifestFormat, initramfs: { ...initramfs.about, choice } };
}
