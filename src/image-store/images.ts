// Finds the current version of each image, and loads each version's file tree once for all nodes.
import { existsSync, lstatSync, readFileSync, readlinkSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { FarmError, systemCode, unlessError } from '../base/errors.ts';
import { onDisk, runCooperatively, runToCompletion, type Steps } from '../base/steps.ts';
import { imagesDirectory, overlayDirectory } from '../config/directory.ts';
import type { RootKind } from '../config/inherited-keys.ts';
import { piecesSuffix } from '../image/boot/pieces.ts';
import { RootView } from '../image/distros/root-view.ts';
import { startsAgent } from '../image/distros/traits.ts';
import { mtreeWithin, parsingMtree } from '../image/formats/mtree.ts';
import { closedSquashfsFile, type ImageManifest, isOutdated, readManifest, squashfsFile } from '../image/manifest.ts';
import { findingClosedPaths } from '../image/root/closed-files.ts';
import { withOwners } from '../overlays/file-owners.ts';
import type { Base } from '../vfs/base.ts';
import { type Grafted, grafting, type OverlayFile } from '../vfs/graft.ts';
import { buildingImageBase } from '../vfs/image-base.ts';
import { adaptOverlay } from './adapt-overlay.ts';
import { lentNodeFiles } from './lent-node.ts';
import { openrcFiles } from './openrc.ts';
import { withoutUnusedPodmanSettings } from './podman-settings.ts';
import { withImageContents } from './prepended-files.ts';
import { manifestOf, storedVersion } from './stored-images.ts';

/** An image name and version, such as `debian-13/4f2a90cc1b7e`. Private trees record it and nodes mount it. */
export type ImageVersion = string;

/** An ability that an initramfs may lack, because of its kernel or a build without a compiler. */
export type InitramfsFeature = 'usesPeers' | 'opensTunnel' | 'makesBond';

/** This pattern also prevents path traversal. */
const versionPattern = /^[a-z0-9][a-z0-9._-]*\/[0-9a-f]{12}$/;

const noPaths: ReadonlySet<string> = new Set();

/** An image's root packed into one file, for nodes that stream it or run from RAM. */
export interface PackedRoot {
  readonly file: string;
  readonly sha256: string;
  readonly bytes: number;
  /** False if it has closed files, so that only a booting node may get it. */
  readonly isPublic: boolean;
  /** The checksum of its piece list. Absent if the version's initramfs cannot stream a root. */
  readonly piecesSha256?: string | undefined;
}

/** The parts of a manifest that each boot plan needs. */
type BootFacts = Pick<ImageManifest, 'kernelArgs' | 'missingLoaders' | 'format' | 'nodejs'> & {
  /** True if root.squashfs leaves the closed files out. */
  readonly isSplit: boolean;
};

export class Images {
  private readonly farmDirectory: string;
  private readonly directory: string;
  private readonly ownOverlay: string;
  private readonly bootFacts = new Map<ImageVersion, BootFacts>();
  private readonly lackingNode = new Map<ImageVersion, boolean>();
  private readonly loaded = new Map<ImageVersion, Base>();
  private readonly closed = new WeakMap<Base, ReadonlySet<string>>();
  private readonly packed = new Map<ImageVersion, { readonly root: PackedRoot | undefined }>();
  private grafted = new Map<ImageVersion, Grafted>();
  private overlay: readonly OverlayFile[];
  private readonly within: string | undefined;

  /** With `within`, a version's tree has only that directory of the image, which is much quicker to load. */
  constructor(farmDirectory: string, overlay: readonly OverlayFile[], within?: string) {
    this.within = within;
    this.farmDirectory = farmDirectory;
    this.directory = imagesDirectory(farmDirectory);
    this.ownOverlay = overlayDirectory(farmDirectory);
    this.overlay = overlay;
  }

  /** Returns the version that nodes boot; undefined if the image was never built or `current` is not a symlink. */
  current(name: string): ImageVersion | undefined {
    return this.linked(name, 'current');
  }

  staged(name: string): ImageVersion | undefined {
    const version = this.linked(name, 'staged');
    // The link outlasts the removal of its version.
    return version !== undefined && this.exists(version) ? version : undefined;
  }

  private linked(name: string, link: 'current' | 'staged'): ImageVersion | undefined {
    return unlessError(
      ['ENOENT', 'ENOTDIR', 'EINVAL'],
      () => `${name}/${readlinkSync(join(this.directory, name, link))}`,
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
    const { contents, initramfs } = manifestOf(storedVersion(image, id, join(this.directory, version)));
    const content = contents[squashfsFile];
    const root = content && {
      file: squashfsFile,
      sha256: content.sha256,
      bytes: content.size,
      isPublic: this.bootFactsOf(version)?.isSplit === true || this.closedPathsOf(version)?.size === 0,
      piecesSha256: initramfs?.streamsRoot ? contents[`${squashfsFile}${piecesSuffix}`]?.sha256 : undefined,
    };
    this.packed.set(version, { root });
    return root;
  }

  /** Returns the paths of a version that its packed root leaves out. Throws `image.damaged`. */
  unpackedPaths(version: ImageVersion): ReadonlySet<string> {
    return (this.bootFactsOf(version)?.isSplit === true ? this.closedPathsOf(version) : undefined) ?? noPaths;
  }

  private closedPathsOf(version: ImageVersion): ReadonlySet<string> | undefined {
    const image = this.load(version);
    return image && this.closed.get(image);
  }

  /** Returns the kernel arguments that a version needs with this kind of root. */
  kernelArgs(version: ImageVersion, root: RootKind): readonly string[] {
    return this.bootFactsOf(version)?.kernelArgs?.[root === 'nfs' ? 'nfs' : 'ram'] ?? [];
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
          format: manifest.format,
          nodejs: manifest.nodejs,
          isSplit: closedSquashfsFile in manifest.contents,
        });
    }
    return this.bootFacts.get(version);
  }

  isOutdated(version: ImageVersion): boolean {
    const facts = this.bootFactsOf(version);
    return facts !== undefined && isOutdated(facts);
  }

  /** Returns true if a version starts the agent, and is too old to have its Node.js. */
  lacksNode(version: ImageVersion): boolean {
    if (!this.isOutdated(version) || this.bootFactsOf(version)?.nodejs !== undefined) return false;
    return this.lackingNode.getOrInsertComputed(version, () => {
      const root = this.root(version);
      return root !== undefined && startsAgent(root);
    });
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
    for (const [version, image] of this.loaded) {
      const before = this.grafted.get(version);
      if (before === undefined) continue;
      grafted.set(version, overlay === this.overlay ? before : await runCooperatively(this.grafting(image, overlay)));
    }
    this.overlay = overlay;
    this.grafted = grafted;
  }

  /** Returns a version's tree with overlays applied; undefined for an unknown version. Throws `image.damaged`. */
  base(version: ImageVersion): Grafted | undefined {
    const known = this.grafted.get(version);
    if (known !== undefined) return known;
    const base = runToCompletion(this.buildingBase(version, this.overlay));
    if (base !== undefined) this.grafted.set(version, base);
    return base;
  }

  /** Incremental version of `base`, with the given overlays. Only the image's own tree is kept. */
  *buildingBase(version: ImageVersion, overlay: readonly OverlayFile[]): Steps<Grafted | undefined> {
    const image = yield* this.loading(version);
    return image && (yield* this.grafting(image, overlay));
  }

  private *grafting(image: Base, files: readonly OverlayFile[]): Steps<Grafted> {
    const owned = withOwners(withoutUnusedPodmanSettings(files, image), join(this.directory, image.version, 'root'));
    yield;
    const ownPrefix = `${this.ownOverlay}/`;
    const adapted = adaptOverlay(owned, new RootView(image), ({ origin }) => origin?.startsWith(ownPrefix) === true);
    yield;
    const lent = this.lacksNode(image.version) ? lentNodeFiles(this.farmDirectory) : [];
    return yield* grafting(image, lent.concat(openrcFiles(image), withImageContents(adapted, image)));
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

  /** Returns the path of the manifest that `base` would have to read for this version. */
  unreadManifest(version: ImageVersion): string | undefined {
    return this.loaded.has(version) || !versionPattern.test(version)
      ? undefined
      : join(this.directory, version, 'root.mtree');
  }

  private load(version: ImageVersion): Base | undefined {
    return runToCompletion(this.loading(version));
  }

  private *loading(version: ImageVersion): Steps<Base | undefined> {
    const path = this.unreadManifest(version);
    if (path === undefined) return this.loaded.get(version);
    let manifest: Buffer;
    try {
      manifest = yield* onDisk(
        () => readFileSync(path),
        () => readFile(path),
      );
    } catch (error) {
      if (systemCode(error) === 'ENOENT') return undefined;
      throw error;
    }
    try {
      const entries = yield* parsingMtree(this.within === undefined ? manifest : mtreeWithin(manifest, this.within));
      const base = yield* buildingImageBase(version, join(this.directory, version, 'root'), entries);
      this.closed.set(base, yield* findingClosedPaths(entries));
      return this.loaded.getOrInsert(version, base);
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
