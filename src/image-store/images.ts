// Finds the current version of each image, and loads each version's file tree once for all nodes.
import { existsSync, lstatSync, readFileSync, readlinkSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { FarmError, systemCode, unlessError } from '../base/errors.ts';
import { runCooperatively, runToCompletion, type Steps } from '../base/steps.ts';
import { imagesDirectory, overlayDirectory } from '../config/directory.ts';
import { agentScripts, snapshotName, snapshotPath } from '../image/agent-snapshot.ts';
import { RootView } from '../image/distros/root-view.ts';
import { parseMtree } from '../image/formats/mtree.ts';
import { closedSquashfsFile, type ImageManifest, readManifest, squashfsFile } from '../image/manifest.ts';
import { closedPaths } from '../image/root/closed-files.ts';
import { withOwners } from '../overlays/file-owners.ts';
import { type Base, fileBody } from '../vfs/base.ts';
import { type Grafted, grafting, type OverlayFile } from '../vfs/graft.ts';
import { imageBase } from '../vfs/image-base.ts';
import { adaptOverlay } from './adapt-overlay.ts';
import { openrcFiles } from './openrc.ts';
import { withoutUnusedPodmanSettings } from './podman-settings.ts';
import { withImageContents } from './prepended-files.ts';
import { manifestOf, storedVersion } from './stored-images.ts';

/** An image name and version, such as `debian-13/4f2a90cc1b7e`. Private trees record it and nodes mount it. */
export type ImageVersion = string;

/** Keys of the manifest that older images lack. */
export type InitramfsFeature = 'usesPeers' | 'opensTunnel' | 'makesBond' | 'watchesTrial';

/** This pattern also prevents path traversal. */
const versionPattern = /^[a-z0-9][a-z0-9._-]*\/[0-9a-f]{12}$/;

/** An image's root packed into one file, for nodes that run from RAM. */
export interface PackedRoot {
  readonly file: string;
  readonly sha256: string;
  readonly bytes: number;
  /** False if it has closed files, so that only a booting node may get it. */
  readonly isPublic: boolean;
}

/** The parts of a manifest that each boot plan needs. */
type BootFacts = Pick<ImageManifest, 'kernelArgs' | 'missingLoaders' | 'hashesTimes'> & {
  /** True if root.squashfs leaves the closed files out. */
  readonly isSplit: boolean;
};

export class Images {
  private readonly directory: string;
  private readonly ownOverlay: string;
  private readonly bootFacts = new Map<ImageVersion, BootFacts>();
  private readonly loaded = new Map<ImageVersion, Base>();
  private readonly closed = new WeakMap<Base, ReadonlySet<string>>();
  private readonly packed = new Map<ImageVersion, { readonly root: PackedRoot | undefined }>();
  private grafted = new Map<ImageVersion, Grafted>();
  private overlay: readonly OverlayFile[];

  constructor(farmDirectory: string, overlay: readonly OverlayFile[]) {
    this.directory = imagesDirectory(farmDirectory);
    this.ownOverlay = overlayDirectory(farmDirectory);
    this.overlay = overlay;
  }

  /** Returns the version that nodes boot; undefined if the image was never built or `current` is not a symlink. */
  current(name: string): ImageVersion | undefined {
    return unlessError(
      ['ENOENT', 'ENOTDIR', 'EINVAL'],
      () => `${name}/${readlinkSync(join(this.directory, name, 'current'))}`,
    );
  }

  /** Returns when the administrator last chose the image's current version, in milliseconds since the epoch. */
  chosenAt(name: string): number | undefined {
    const link = unlessError(['ENOENT', 'ENOTDIR'], () => lstatSync(join(this.directory, name, 'current')));
    return link && Math.floor(link.mtimeMs);
  }

  /** Returns false if the version was never built, or has been removed. */
  exists(version: ImageVersion): boolean {
    return versionPattern.test(version) && existsSync(join(this.directory, version));
  }

  /** Returns a version's packed root, if it was built with one. Throws `image.damaged`. */
  packedRoot(version: ImageVersion): PackedRoot | undefined {
    const known = this.packed.get(version);
    if (known !== undefined) return known.root;
    if (!versionPattern.test(version)) return undefined;
    const [image = '', id = ''] = version.split('/');
    const content = manifestOf(storedVersion(image, id, join(this.directory, version))).contents[squashfsFile];
    const root = content && {
      file: squashfsFile,
      sha256: content.sha256,
      bytes: content.size,
      isPublic: this.bootFactsOf(version)?.isSplit === true || this.closedPathsOf(version)?.size === 0,
    };
    this.packed.set(version, { root });
    return root;
  }

  /** Returns the paths of a version that its packed root leaves out. Throws `image.damaged`. */
  unpackedPaths(version: ImageVersion): ReadonlySet<string> {
    return (this.bootFactsOf(version)?.isSplit === true ? this.closedPathsOf(version) : undefined) ?? new Set();
  }

  private closedPathsOf(version: ImageVersion): ReadonlySet<string> | undefined {
    const image = this.load(version);
    return image && this.closed.get(image);
  }

  /** Returns the kernel arguments that a version needs with this kind of root. */
  kernelArgs(version: ImageVersion, root: 'nfs' | 'ram'): readonly string[] {
    return this.bootFactsOf(version)?.kernelArgs?.[root] ?? [];
  }

  /** Returns the files that a version's loaders/ lacks, or undefined if it has all. */
  missingLoaders(version: ImageVersion): readonly string[] | undefined {
    return this.bootFactsOf(version)?.missingLoaders;
  }

  private bootFactsOf(version: ImageVersion): BootFacts | undefined {
    if (!this.bootFacts.has(version) && versionPattern.test(version)) {
      const manifest = readManifest(join(this.directory, version));
      if (manifest !== undefined)
        this.bootFacts.set(version, {
          kernelArgs: manifest.kernelArgs,
          missingLoaders: manifest.missingLoaders,
          hashesTimes: manifest.hashesTimes,
          isSplit: closedSquashfsFile in manifest.contents,
        });
    }
    return this.bootFacts.get(version);
  }

  /** Returns true if the manifest says that this version's initramfs registers a boot key. */
  registersKey(version: ImageVersion): boolean {
    return (
      versionPattern.test(version) && readManifest(join(this.directory, version))?.initramfs?.registersKey === true
    );
  }

  hasFeature(version: ImageVersion, feature: InitramfsFeature): boolean {
    return readManifest(join(this.directory, version))?.initramfs?.[feature] === true;
  }

  /** Replaces the overlays for subsequent lookups. */
  replaceOverlay(overlay: readonly OverlayFile[]): void {
    if (overlay === this.overlay) return;
    this.overlay = overlay;
    this.grafted.clear();
  }

  /** Applies new overlays to the versions in use while still serving the old ones, then switches. */
  async prepareOverlay(overlay: readonly OverlayFile[]): Promise<void> {
    // Overlays cannot be applied to a deleted version, because that reads some of its files.
    for (const version of this.loaded.keys()) if (!this.exists(version)) this.loaded.delete(version);
    const grafted = new Map<ImageVersion, Grafted>();
    for (const [version, image] of this.loaded)
      if (this.grafted.has(version)) grafted.set(version, await runCooperatively(this.grafting(image, overlay)));
    this.overlay = overlay;
    this.grafted = grafted;
  }

  /** Returns a version's tree with overlays applied; undefined for an unknown version. Throws `image.damaged`. */
  base(version: ImageVersion): Grafted | undefined {
    const known = this.grafted.get(version);
    if (known !== undefined) return known;
    const image = this.load(version);
    if (image === undefined) return undefined;
    const base = runToCompletion(this.grafting(image, this.overlay));
    this.grafted.set(version, base);
    return base;
  }

  private *grafting(image: Base, files: readonly OverlayFile[]): Steps<Grafted> {
    const owned = withOwners(withoutUnusedPodmanSettings(files, image), join(this.directory, image.version, 'root'));
    const isOwn = ({ origin }: OverlayFile): boolean => origin?.startsWith(`${this.ownOverlay}/`) === true;
    const adapted = adaptOverlay(owned, new RootView(image), isOwn);
    const overlay = [...openrcFiles(image), ...withImageContents(adapted, image)];
    const snapshot = this.snapshot(image.version, files);
    const keepsSeconds = this.bootFactsOf(image.version)?.hashesTimes !== true;
    return yield* grafting(image, snapshot === undefined ? overlay : [...overlay, snapshot], keepsSeconds);
  }

  /** Returns the tree of a version without overlays; undefined if there is no such version. Throws `image.damaged`. */
  image(version: ImageVersion): Base | undefined {
    return this.load(version);
  }

  /** Returns the root of a version; undefined if it is missing or damaged, which doctor reports. */
  root(version: ImageVersion | undefined): RootView | undefined {
    try {
      const image = version === undefined ? undefined : this.load(version);
      return image && new RootView(image);
    } catch (error) {
      if (error instanceof FarmError && error.code === 'image.damaged') return undefined;
      throw error;
    }
  }

  /** Returns this version's agent startup snapshot, if one matches the current agent. */
  private snapshot(version: ImageVersion, overlay: readonly OverlayFile[]): OverlayFile | undefined {
    const programs = agentScripts.map((name) => overlay.find(({ path }) => path === `usr/lib/farm/${name}`)?.body);
    const contents = programs.flatMap((body) => (body?.kind === 'file' ? [readFileSync(body.path)] : []));
    if (contents.length < agentScripts.length) return undefined;
    const origin = join(this.directory, version, snapshotName(contents));
    const stat = statSync(origin, { throwIfNoEntry: false });
    if (stat === undefined) return undefined;
    return { path: snapshotPath, mode: 0o644, uid: 0, gid: 0, body: fileBody(origin, stat), size: stat.size, origin };
  }

  /** Returns the path of the manifest that `base` would have to read for this version. */
  unreadManifest(version: ImageVersion): string | undefined {
    return this.loaded.has(version) || !versionPattern.test(version)
      ? undefined
      : join(this.directory, version, 'root.mtree');
  }

  private load(version: ImageVersion): Base | undefined {
    const known = this.loaded.get(version);
    if (known !== undefined) return known;
    if (!versionPattern.test(version)) return undefined;
    const directory = join(this.directory, version);
    let manifest: Buffer;
    try {
      manifest = readFileSync(join(directory, 'root.mtree'));
    } catch (error) {
      if (systemCode(error) === 'ENOENT') return undefined;
      throw error;
    }
    try {
      const entries = parseMtree(manifest);
      const base = imageBase(version, join(directory, 'root'), entries);
      this.closed.set(base, closedPaths(entries));
      this.loaded.set(version, base);
      return base;
    } catch (error) {
      throw new FarmError(
        'image.damaged',
        `the manifest of image ${version} is damaged`,
        `build the image again: farm image build ${version.split('/')[0]}`,
        error,
      );
    }
  }
}
