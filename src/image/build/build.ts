// Builds a node image from a recipe and publishes it as a new version: root, manifest, squashfs, kernel, initramfs and
// boot loaders.
import type { KeyObject } from 'node:crypto';
import { chmodSync, copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { FarmError } from '../../base/errors.ts';
import type { AccountId } from '../account-ids.ts';
import { addBusyboxRoot, isExcludedFromBusyboxRoot } from '../boot/busybox.ts';
import { readFirmware } from '../boot/firmware.ts';
import { nicFirmwarePackages } from '../boot/firmware-packages.ts';
import { buildInitramfs, kernelRelease } from '../boot/initramfs.ts';
import { parseKernelConfig } from '../boot/kernel-config.ts';
import { installLoaders, type MissingLoader, writeNetBootImage } from '../boot/loader-packages.ts';
import { type NodeSources, nodeFrom } from '../distros/kit.ts';
import { nodeVersionOf } from '../distros/nodejs.ts';
import { addRuntime, type RuntimeFiles } from '../distros/runtime.ts';
import { translateImageError } from '../failure.ts';
import { formatMtree } from '../formats/mtree.ts';
import { type BuiltImage, type InitramfsFacts, manifestFormat } from '../manifest.ts';
import type { OnProgress } from '../progress.ts';
import { type NewVersionLink, openBuildDirectory, removeBuild } from '../publish.ts';
import { isPackageName, loadRecipe, type Recipe } from '../recipe.ts';
import type { RecipeFile } from '../recipe-file.ts';
import { RootWriter } from '../root/root-writer.ts';
import { packSplitRoot } from '../root/split-root.ts';
import { requireSquashTools } from '../root/squash.ts';
import { unpack } from '../root/unpack-root.ts';
import { publicModulus } from '../sign.ts';
import { bootstrap, requireMmdebstrap } from './bootstrap.ts';
import { type BuildMode, chooseBuildMode } from './build-mode.ts';
import { withContentTime } from './content-time.ts';
import { finalizeImage } from './finalize.ts';
import { dropFontCaches } from './font-caches.ts';
import { filesForHooks, hostFiles, stagingDirectoryName } from './hooks.ts';
import { programsWithCapabilities } from './nfs-limitations.ts';

export interface BuildOptions extends NodeSources {
  /** Directory of all images: `images/` in the farm's directory. */
  readonly imagesDirectory: string;
  /** Name of a built-in recipe, or a path. */
  readonly recipe: string;
  /** Overrides the recipe's kernel package. */
  readonly kernel?: string | undefined;
  /** Extends the recipe, e.g. with the batch queue's packages. */
  readonly complete?: (recipe: Recipe) => Recipe;
  /** Returns the ids that the image's accounts are to have. It is called under the image's lock. */
  readonly recordedIds?: (image: string) => readonly AccountId[];
  /** If set, everything that nodes load is signed and the initramfs enforces it. */
  readonly signingKey?: KeyObject | undefined;
  /** Tells how the packages will be installed. */
  readonly onMode?: (mode: BuildMode) => void;
  readonly onWarning?: (message: string) => void;
  /** Default: `current`. */
  readonly link?: NewVersionLink;
  readonly onProgress: OnProgress;
  readonly signal: AbortSignal;
}

const steps = [
  '[1/5] Install packages',
  '[2/5] Unpack the root',
  '[3/5] Pack the root',
  '[4/5] Build the initramfs',
  '[5/5] Publish',
] as const;

interface BuildResult extends BuiltImage {
  readonly initramfs: InitramfsFacts;
  /** The packages of `nic_firmware` that could not be downloaded. */
  readonly missingFirmware: readonly string[];
  readonly missingLoaders: readonly MissingLoader[];
  /** Programs that lose their file capabilities on an NFS root. */
  readonly losingCapabilities: readonly string[];
}

/**
 * Builds and publishes the image. Throws `FarmError` (`recipe.*`, `image.*`, `program.*`, `initramfs.entry`) or
 * the abort reason, leaving the current image unchanged. A partial build is removed, after SIGKILL by the next build.
 */
export async function buildImage(options: BuildOptions): Promise<BuildResult> {
  const written = withKernel(loadRecipe(options.recipe), options.kernel);
  const recipe = options.complete?.(written) ?? written;
  const imageDirectory = join(resolve(options.imagesDirectory), recipe.name);
  const building = openBuildDirectory(imageDirectory);
  const { onProgress } = options;
  try {
    await requireSquashTools();
    await requireMmdebstrap();
    // A busybox root starts no agent.
    const runtime: RuntimeFiles =
      recipe.base === 'packages' ? await nodeFrom(options, building, options.signal) : new Map();
    const mode = await chooseBuildMode(building);
    options.onMode?.(mode);
    onProgress(steps[0]);
    const { aside, entries, attributes, lostAttributes, bytes } = await makeRoot(
      recipe,
      runtime,
      mode,
      options.recordedIds?.(recipe.name) ?? [],
      building,
      options,
    );
    onProgress(steps[2]);
    await packSplitRoot({
      entries,
      attributes,
      rootDirectory: join(building, 'root'),
      building,
      epoch: recipe.epoch,
      onProgress: (fraction) => onProgress(steps[2], undefined, fraction),
      signal: options.signal,
    });
    onProgress(steps[3]);
    const boot = await makeBootFiles(
      recipe,
      options.signingKey,
      building,
      aside,
      (detail) => onProgress(steps[3], detail),
      options.signal,
    );
    // biome-ignore lint/plugin/recursiveDeletion: it is in a build directory, whose name and lock say whose it is
    removeBuild(aside);
    onProgress(steps[4]);
    const about = {
      name: recipe.name,
      format: manifestFormat,
      suite: recipe.suite,
      nodejs: nodeVersionOf(runtime),
      epoch: recipe.epoch,
      kernel: boot.kernel,
      root: { paths: entries.length, bytes },
      initramfs: boot.initramfs,
      packages: recipe.base === 'packages' ? installedPackages(building) : boot.rootPackages,
      bootPackages: boot.packages,
      lostAttributes,
    } as const;
    return {
      initramfs: boot.initramfs,
      ...(await finalizeImage(building, imageDirectory, about, options.signingKey, options.signal, options.link)),
      missingFirmware: recipe.hasNicFirmware
        ? nicFirmwarePackages(recipe.suite).filter((name) => !(name in boot.packages))
        : [],
      missingLoaders: boot.missingLoaders,
      losingCapabilities: programsWithCapabilities(attributes, entries),
    };
  } catch (error) {
    // biome-ignore lint/plugin/recursiveDeletion: it is in a build directory, whose name and lock say whose it is
    removeBuild(building);
    throw translateImageError(error, imageDirectory);
  }
}

/** Populates root/ and root.mtree. `aside` is the staging directory for boot files. */
async function makeRoot(
  recipe: Recipe,
  runtime: RuntimeFiles,
  mode: BuildMode,
  ids: readonly AccountId[],
  building: string,
  { onProgress, onWarning = () => {}, signal }: BuildOptions,
) {
  const aside = join(building, 'aside');
  const root = new RootWriter(join(building, 'root'));
  const stagingWriter = new RootWriter(aside);
  const temporaryDirectory = join(building, 'tmp');
  mkdirSync(temporaryDirectory);
  const { attributes, lost: lostAttributes } = await bootstrap(
    recipe,
    { mode, ids, temporaryDirectory, onWarning, onProgress: (detail) => onProgress(steps[0], detail), signal },
    (tar) =>
      unpack(tar, {
        route: (path) => {
          if (hostFiles.has(path)) return undefined;
          if (path === stagingDirectoryName) return { writer: stagingWriter, path: '.' };
          if (path.startsWith(`${stagingDirectoryName}/`))
            return { writer: stagingWriter, path: path.slice(stagingDirectoryName.length + 1) };
          if (recipe.base === 'packages') return { writer: root, path };
          if (/^usr\/lib\/modules(\/|$)/.test(path))
            return { writer: stagingWriter, path: path.slice('usr/lib/'.length) };
          return isExcludedFromBusyboxRoot(path) ? undefined : { writer: root, path };
        },
        // About ten updates a second.
        onEntry: (count) =>
          count % 100 === 0 &&
          onProgress(steps[1], `${count} paths, ${Math.round((root.bytes + stagingWriter.bytes) / 1e6)} MB`),
      }),
  );
  // biome-ignore lint/plugin/recursiveDeletion: it is in a build directory, whose name and lock say whose it is
  removeBuild(temporaryDirectory);
  if (recipe.base === 'busybox')
    await addBusyboxRoot(
      root,
      busyboxIn(aside),
      join(aside, 'busybox/usr/share/doc/busybox-static/copyright'),
      recipe.epoch,
      signal,
    );
  await addRuntime(root, runtime);
  const present = new Set(filesForHooks(recipe));
  const files = recipe.files.filter((file) => !present.has(file));
  await addRecipeFiles(files, recipe.epoch, root);
  const added = new Set(files.map(({ path }) => path));
  dropFontCaches(root, added);
  stagingWriter.finish();
  const ofRecipe = new Set(recipe.files.map(({ path }) => path));
  const entries = root.finish().map((entry) => (ofRecipe.has(entry.path) ? withContentTime(entry) : entry));
  writeFileSync(join(building, 'root.mtree'), formatMtree(entries));
  // Recipe files do not inherit the attributes of files they replace.
  const kept = new Map([...attributes].filter(([path]) => !added.has(path)));
  return { aside, entries, attributes: kept, lostAttributes, bytes: root.bytes };
}

async function addRecipeFiles(files: readonly RecipeFile[], epoch: number, root: RootWriter): Promise<void> {
  const mtime = { seconds: epoch, nanoseconds: 0 };
  for (const file of files) {
    root.remove(file.path);
    root.addParents(file.path, mtime);
    if (file.kind === 'symlink') root.addSymlink(file.path, { mode: 0o777, uid: 0, gid: 0, mtime }, file.target);
    else await root.addFile(file.path, { mode: file.mode, uid: 0, gid: 0, mtime }, [file.content]);
  }
}

/** Builds the kernel, initramfs and loaders/ files. */
async function makeBootFiles(
  recipe: Recipe,
  signingKey: KeyObject | undefined,
  building: string,
  aside: string,
  onProgress: (detail: string) => void,
  signal: AbortSignal,
) {
  const modulesDirectory = recipe.base === 'busybox' ? join(aside, 'modules') : join(building, 'root/usr/lib/modules');
  const release = kernelRelease(modulesDirectory);
  const bootFiles = join(aside, 'kernel/boot');
  const kernel = readdirSync(bootFiles).find((name) => name.startsWith('vmlinuz-'));
  if (kernel === undefined)
    throw new FarmError(
      'image.kernel',
      `the package ${recipe.kernel} does not provide a kernel`,
      'name another package with kernel: in the recipe',
    );
  copyFileSync(join(bootFiles, kernel), join(building, 'kernel'));
  const configFile = [join(bootFiles, `config-${release}`), join(modulesDirectory, release, 'config')].find(existsSync);
  const { bytes, about } = await buildInitramfs({
    moduleFile: (path) => join(modulesDirectory, release, path),
    release,
    config: configFile === undefined ? undefined : parseKernelConfig(readFileSync(configFile, 'latin1')),
    rootDirectory: join(building, 'root'),
    firmwareDirectory: join(building, 'root/usr/lib/firmware'),
    extraFirmware: readFirmware(join(aside, 'firmware')),
    modules: recipe.modules,
    busybox: busyboxIn(aside),
    workDirectory: join(building, 'modules'),
    modulus: signingKey === undefined ? undefined : publicModulus(signingKey),
    epoch: recipe.epoch,
    onProgress,
    signal,
  });
  writeFileSync(join(building, 'initramfs'), bytes);
  const missingLoaders = installLoaders(building, aside, recipe.distribution);
  writeNetBootImage(building);
  const lines = readFileSync(join(aside, 'packages'), 'utf8').trim().split('\n');
  const packages = lines
    .map((line) => line.split(' '))
    .map(([part = '', name = '', version = '']) => ({ part, name, version }));
  // The parts include metapackages, whose names have no release.
  const parts = packages.filter(({ part, name }) => part === 'kernel' && name.includes(release));
  const image = parts.find(({ name }) => name.startsWith('linux-image-')) ?? parts[0];
  const versions = (chosen: typeof packages) => Object.fromEntries(chosen.map(({ name, version }) => [name, version]));
  return {
    kernel: { release, package: image?.name ?? '', packageVersion: image?.version ?? '' },
    initramfs: about,
    missingLoaders,
    packages: versions(packages.filter(({ part }) => part !== 'root')),
    /** The packages of a busybox root, which has no dpkg database. */
    rootPackages: versions(packages.filter(({ part }) => part === 'root' || part === 'busybox')),
  };
}

/** Returns the path of the unpacked busybox: in /bin on Debian 12, otherwise in /usr/bin. */
function busyboxIn(aside: string): string {
  const path = ['bin/busybox', 'usr/bin/busybox']
    .map((each) => join(aside, 'busybox', each))
    .find((each) => existsSync(each));
  if (path === undefined)
    throw new FarmError(
      'image.busybox',
      'the package busybox-static of this release has no /usr/bin/busybox',
      'name another suite in the recipe',
    );
  chmodSync(path, 0o755);
  return path;
}

/** Replaces the recipe's kernel package. Throws `recipe.invalid`. */
function withKernel(recipe: Recipe, kernel: string | undefined): Recipe {
  if (kernel === undefined) return recipe;
  if (isPackageName(kernel)) return { ...recipe, kernel };
  throw new FarmError(
    'recipe.invalid',
    `${JSON.stringify(kernel)} is not a valid package name`,
    'name a kernel package, such as linux-image-cloud-amd64',
  );
}

/** Returns the version of each package, from dpkg's own record (deb-control(5) paragraphs). */
export function installedPackages(building: string): Record<string, string> {
  const packages: Record<string, string> = {};
  for (const paragraph of readFileSync(join(building, 'root/var/lib/dpkg/status'), 'utf8').split('\n\n')) {
    const field = (name: string): string | undefined => new RegExp(`^${name}: (.*)$`, 'm').exec(paragraph)?.[1];
    const name = field('Package');
    if (name === undefined || field('Status')?.endsWith(' installed') !== true) continue;
    packages[field('Architecture') === 'i386' ? `${name}:i386` : name] = field('Version') ?? '';
  }
  return packages;
}
