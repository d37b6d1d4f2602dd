// Creates an image from an existing root file system. The kernel is the root's own or another image's. Other images or a
// kit supply the loaders, busybox, Perl and CRIU, as far as the root needs them.
import type { KeyObject } from 'node:crypto';
import { copyFileSync, cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { FarmError } from '../../base/errors.ts';
import { readInput } from '../../base/files/read-input.ts';
import { canBuildImages } from '../../base/installed/packages.ts';
import { buildInitramfs } from '../boot/initramfs.ts';
import { readKernelConfig } from '../boot/kernel-config.ts';
import { addModules, copyBootFiles, type KernelDonor } from '../boot/kernel-from.ts';
import { writeNetBootImage } from '../boot/loader-packages.ts';
import {
  chooseKernel,
  moduleFiles,
  type RootKernel,
  releaseInKernel,
  requireWholeKernel,
} from '../boot/root-kernel.ts';
import { chooseBusybox, requireStatic } from '../distros/busybox-choice.ts';
import { type Donor, imageDonor, rootsOf } from '../distros/donor.ts';
import { neededKernelArgs } from '../distros/kernel-args.ts';
import { openKit } from '../distros/kit.ts';
import { findNode, nodeVersionIn } from '../distros/nodejs.ts';
import type { ImageFacts } from '../distros/report.ts';
import { RootView } from '../distros/root-view.ts';
import { addRuntime, collectRuntime } from '../distros/runtime.ts';
import {
  revokedLoaders,
  shimAuthorities,
  startsSecurely,
  useOwnLoaders,
  withoutSignedLoaders,
} from '../distros/secure-boot.ts';
import { architectureOf, startsAgent, wantedPrograms } from '../distros/traits.ts';
import { translateImageError } from '../failure.ts';
import { formatMtree, type ManifestEntry } from '../formats/mtree.ts';
import {
  type BuiltImage,
  type ImageManifest,
  type InitramfsPart,
  initramfsPartOf,
  manifestFormat,
} from '../manifest.ts';
import { blobStoreName } from '../oci/blob-store.ts';
import type { ContainerSource } from '../oci/import-source.ts';
import { unpackContainer } from '../oci/unpack-container.ts';
import type { OnProgress } from '../progress.ts';
import { type NewVersionLink, openBuildDirectory, removeBuild } from '../publish.ts';
import { loadRecipe } from '../recipe.ts';
import type { RootFiles } from '../root/links.ts';
import { assertRootAtTop } from '../root/nested-root.ts';
import { type RootSource, readRoot } from '../root/root-source.ts';
import { RootWriter } from '../root/root-writer.ts';
import { createSizeCheck } from '../root/size-limits.ts';
import { requireSquashTools } from '../root/squash.ts';
import { type Unpacked, unpack } from '../root/unpack-root.ts';
import { publicModulus } from '../sign.ts';
import { installedPackages } from './build.ts';
import { finalizeImage } from './finalize.ts';
import {
  findNfsLimitations,
  findUserVersions,
  type NfsLimitation,
  programsWithCapabilities,
  withoutLabelled,
} from './nfs-limitations.ts';
import { packRoot } from './pack-root.ts';

export interface ImportOptions {
  /** Directory of the image, `images/NAME`. */
  readonly imageDirectory: string;
  readonly name: string;
  readonly source: RootSource | ContainerSource;
  /** A release in the root's /boot (default: the newest), or an image to copy kernel, modules and initramfs from. */
  readonly kernel: string | undefined | KernelDonor;
  /** Path of a statically linked busybox. Default: the kit's, the server's, or that of an image. */
  readonly busybox?: string | undefined;
  /** Image version whose boot loaders are copied in any case. */
  readonly loaders?: KernelDonor | undefined;
  /** Path of a kit. */
  readonly kit?: string | undefined;
  /** The farm's images, which supply what the others do not. */
  readonly images?: readonly KernelDonor[];
  readonly signingKey: KeyObject | undefined;
  /** Default: `current`. */
  readonly link?: NewVersionLink;
  readonly onProgress: OnProgress;
  readonly signal: AbortSignal;
}

export const publishStep = '[4/4] Publish';

export interface ImportedImage extends BuiltImage {
  readonly facts: ImageFacts;
  readonly unkept: readonly NfsLimitation[];
}

/**
 * Builds and publishes the image. Throws `FarmError` (`image.*`, `program.*`) or the abort reason, leaving the
 * current version unchanged.
 */
export async function importImage(options: ImportOptions): Promise<ImportedImage> {
  const { imageDirectory, name, kernel, signingKey, onProgress, signal } = options;
  if (typeof kernel !== 'object' && options.busybox !== undefined) requireStatic(options.busybox);
  const { readsTar } = await requireSquashTools();
  const building = openBuildDirectory(imageDirectory);
  try {
    const supplies = join(building, 'supplies');
    const kit = options.kit === undefined ? undefined : await openKit(options.kit, supplies, signal);
    const donors = donorsOf(options, kit);
    if (typeof kernel === 'object') await copyBootFiles(building, kernel, signingKey);
    onProgress('[1/4] Unpack the root');
    const rootDirectory = join(building, 'root');
    const { root, attributes, lost, origin } = await unpackRoot(options, building, rootDirectory);
    const chosen = await completeRoot(options, root, rootDirectory, kit, donors);
    const { release } = 'manifest' in chosen ? chosen.manifest.kernel : chosen;
    const entries = root.finish();
    const files = new Map(entries.map((entry) => [entry.path, entry]));
    writeFileSync(join(building, 'root.mtree'), formatMtree(entries));
    const config = readKernelConfig(files, rootDirectory, release);
    onProgress('[2/4] Pack the root');
    const epoch = entries.reduce((latest, { mtime }) => Math.max(latest, mtime.seconds), 0);
    const onPacked = (done: number): void => onProgress('[2/4] Pack the root', undefined, done);
    await packRoot(
      { entries, attributes, rootDirectory, building, epoch, onProgress: onPacked, signal },
      release,
      config,
    );
    onProgress('[3/4] Build the initramfs');
    const packages = files.get('var/lib/dpkg/status')?.kind === 'file' ? installedPackages(building) : {};
    const withBusybox = async () => ({
      ...options,
      busybox: options.busybox ?? (await chooseBusybox(kit, donors[0], supplies, signal)),
    });
    const boot =
      'manifest' in chosen
        ? chosen.manifest
        : await makeBootFiles(await withBusybox(), building, chosen, files, epoch, packages);
    const view = RootView.of(rootDirectory, entries);
    const { bootPackages, secureBoot } = copyLoaders(options, building, view, donors);
    const revoked = revokedLoaders(
      join(building, 'loaders'),
      donors.map(({ loaders }) => loaders),
    );
    // biome-ignore lint/plugin/recursiveDeletion: it is in a build directory, whose name and lock say whose it is
    removeBuild(supplies);
    writeNetBootImage(building);
    onProgress(publishStep);
    const about = {
      name,
      suite: suiteOf(rootDirectory, files),
      epoch,
      kernel: boot.kernel,
      kernelArgs: neededKernelArgs(view, release, config),
      origin,
      root: { paths: entries.length, bytes: root.bytes },
      nodejs: nodeVersionIn(view),
      // With the initramfs of an outdated version, this one is outdated too.
      ...initramfsPartOf(boot),
      packages,
      bootPackages,
      lostAttributes: withoutLabelled(lost, attributes),
    };
    const image = await finalizeImage(building, imageDirectory, about, signingKey, signal, options.link);
    return {
      ...image,
      facts: {
        name,
        root: RootView.of(join(image.directory, 'root'), entries),
        release,
        config,
        secureBoot,
        revoked,
        shimAuthorities: shimAuthorities(join(image.directory, 'loaders')) ?? [],
      },
      unkept: [
        ...findNfsLimitations(name, programsWithCapabilities(attributes, entries), readsTar),
        ...findUserVersions(entries),
      ],
    };
  } catch (error) {
    // biome-ignore lint/plugin/recursiveDeletion: it is in a build directory, whose name and lock say whose it is
    removeBuild(building);
    throw translateImageError(error, imageDirectory);
  }
}

type Donors = readonly [Donor, ...Donor[]];

/** Returns those that have loaders, in the order of preference. Throws `image.loader`. */
function donorsOf({ loaders, kernel, images = [] }: ImportOptions, kit: Donor | undefined): Donors {
  const named = [loaders, kernel].flatMap((image) => (typeof image === 'object' ? imageDonor(image) : []));
  const all = [...named, ...(kit === undefined ? [] : [kit]), ...images.map(imageDonor)];
  const [first, ...others] = all.filter((donor, index) => (index === 0 && loaders) || existsSync(donor.loaders));
  if (first !== undefined) return [first, ...others];
  const useKit = 'add --kit FILE, with the file that `farm image kit` writes on a Debian machine';
  throw new FarmError(
    'image.loader',
    'there is no image yet to copy boot loaders from',
    canBuildImages() ? `build one first: farm image build debian-13; or ${useKit}` : useKit,
  );
}

/** Adds the modules of a borrowed kernel and the runtime, and returns the kernel. Throws if the root cannot boot. */
async function completeRoot(
  { kernel, onProgress }: ImportOptions,
  root: RootWriter,
  directory: string,
  kit: Donor | undefined,
  donors: Donors,
): Promise<RootKernel | KernelDonor> {
  if (root.entry(containerMark)?.kind !== 'directory') root.remove(containerMark);
  const view = RootView.ofWriter(directory, root);
  requirePcRoot(view);
  if (typeof kernel === 'object') await addModules(root, kernel);
  const files = new Map([...root.paths()].flatMap((path) => root.entry(path) ?? []).map((each) => [each.path, each]));
  const chosen =
    typeof kernel === 'object' ? kernel : chooseKernel(files, kernel, (path) => releaseInKernel(join(directory, path)));
  if (!('manifest' in chosen)) requireWholeKernel(directory, chosen);
  const wanted = wantedPrograms(view, 'manifest' in chosen ? chosen.manifest.kernel.release : chosen.release);
  if (wanted.length > 0) onProgress('[1/4] Unpack the root', `adding ${wanted.join(', ')}`);
  await addRuntime(root, collectRuntime(rootsOf(donors), wanted).files);
  if (startsAgent(view)) await addRuntime(root, findNode(kit?.root(), rootsOf(donors)));
  return chosen;
}

/** Throws `image.architecture`. */
function requirePcRoot(root: RootView): void {
  const architecture = architectureOf(root);
  if (architecture === undefined || architecture === 'x86-64' || architecture === 'i386') return;
  throw new FarmError(
    'image.architecture',
    `the programs of this root are for ${architecture}, but farm boots only x86-64 PCs`,
    'import a root for x86-64; for a container image, that is --platform linux/amd64',
  );
}

/** Prefers loaders whose shim trusts the kernel in `building`. */
function copyLoaders(
  { loaders: named }: ImportOptions,
  building: string,
  root: RootView,
  donors: Donors,
): Pick<ImageManifest, 'bootPackages'> & Pick<ImageFacts, 'secureBoot'> {
  const kernel = readFileSync(join(building, 'kernel'));
  const trusting = (named ? [donors[0]] : donors).find(({ loaders }) => startsSecurely(loaders, kernel));
  const built = named ? undefined : donors.find(({ loaderPackages }) => 'shim-signed' in loaderPackages);
  const { loaders, loaderPackages } = trusting ?? built ?? donors[0];
  cpSync(loaders, join(building, 'loaders'), { recursive: true });
  return named === undefined && useOwnLoaders(root, join(building, 'loaders'), kernel)
    ? { bootPackages: withoutSignedLoaders(loaderPackages), secureBoot: 'own' }
    : { bootPackages: loaderPackages, secureBoot: trusting && 'copied' };
}

/** Copies the kernel and builds the initramfs from the root's own modules. */
async function makeBootFiles(
  { busybox, signingKey, onProgress, signal }: ImportOptions & { readonly busybox: string },
  building: string,
  { release, modules, path }: RootKernel,
  files: RootFiles,
  epoch: number,
  packages: ImageManifest['packages'],
): Promise<Pick<ImageManifest, 'kernel'> & InitramfsPart> {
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
    format: manifestFormat,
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
