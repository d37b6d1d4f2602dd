// Lists and resolves the versions in `images/<name>/<version>/` and the links to them.
import { existsSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { FarmError, unlessError } from '../base/errors.ts';
import { shellWord } from '../base/shell.ts';
import { didYouMean } from '../base/validation-errors.ts';
import { imagesDirectory } from '../config/directory.ts';
import { type ImageManifest, readManifest } from '../image/manifest.ts';
import { findUnfinishedBuilds, linkedVersion } from '../image/publish.ts';

export interface StoredVersion {
  readonly image: string;
  /** The version: twelve hex digits. */
  readonly version: string;
  readonly directory: string;
  /** The contents of manifest.json; undefined if the file is missing or damaged. */
  readonly manifest: ImageManifest | undefined;
  /** Build completion time (the manifest's mtime), in milliseconds since the epoch; 0 without a manifest. */
  readonly built: number;
}

export interface StoredImage {
  readonly name: string;
  readonly directory: string;
  /** All versions, the newest first. */
  readonly versions: readonly StoredVersion[];
  /** The version that nodes boot; undefined if there is none. */
  readonly current: string | undefined;
  /** The version that nodes booted before the current one. */
  readonly previous: string | undefined;
  /** The version that was made with `--stage`, and has not become current yet. */
  readonly staged: string | undefined;
  /** Process id of the command that is building or changing the image. */
  readonly busy: string | undefined;
  /** Directories left behind by interrupted builds. */
  readonly abandoned: readonly string[];
}

const imageNamePattern = /^[a-z0-9][a-z0-9._-]*$/;
const versionPattern = /^[0-9a-f]{12}$/;
const versionParts = ['manifest.json', 'root', 'root.mtree', 'root.squashfs', 'kernel', 'initramfs'];

/** Returns all images, sorted by name. */
export function storedImages(farm: string): readonly StoredImage[] {
  return namesIn(imagesDirectory(farm))
    .filter((name) => imageNamePattern.test(name))
    .map((name) => storedImage(farm, name))
    .filter(({ versions, busy, abandoned }) => versions.length > 0 || busy !== undefined || abandoned.length > 0);
}

function storedImage(farm: string, name: string): StoredImage {
  const directory = join(imagesDirectory(farm), name);
  const versions = namesIn(directory)
    .filter((version) => versionPattern.test(version) && !isForeign(join(directory, version)))
    .map((version) => storedVersion(name, version, join(directory, version)))
    .sort((a, b) => b.built - a.built || (a.version < b.version ? -1 : 1));
  const ifStored = (version: string | undefined): string | undefined =>
    versions.find((each) => each.version === version)?.version;
  const current = ifStored(linkedVersion(directory, 'current'));
  const previous = ifStored(linkedVersion(directory, 'previous'));
  const staged = ifStored(linkedVersion(directory, 'staged'));
  const { builder, abandoned } = findUnfinishedBuilds(directory);
  return {
    name,
    directory,
    versions,
    current,
    previous: previous === current ? undefined : previous,
    staged: staged === current ? undefined : staged,
    busy: builder?.pid,
    abandoned,
  };
}

/** Returns the current version of each image, unless its manifest is damaged. */
export function currentImages(farm: string): readonly { directory: string; manifest: ImageManifest }[] {
  return storedImages(farm)
    .flatMap(({ versions, current }) => versions.filter(({ version }) => version === current))
    .flatMap(({ directory, manifest }) => (manifest === undefined ? [] : { directory, manifest }));
}

/** Lists an image's versions, the newest first, without reading their manifests. */
export function storedVersionsOf(farm: string, image: string): readonly { name: string; builtMs: number }[] {
  const directory = join(imagesDirectory(farm), image);
  return namesIn(directory)
    .filter((version) => versionPattern.test(version))
    .flatMap((version) => {
      const stat = statSync(join(directory, version, 'manifest.json'), { throwIfNoEntry: false });
      return stat === undefined ? [] : [{ name: `${image}/${version}`, builtMs: stat.mtimeMs }];
    })
    .sort((a, b) => b.builtMs - a.builtMs);
}

/** A name such as 203108011200 only looks like a version. A damaged version still has one of its parts, or nothing. */
function isForeign(directory: string): boolean {
  const names = unlessError(['ENOENT', 'EACCES'], () => readdirSync(directory)) ?? [];
  return names.length > 0 && !names.some((name) => versionParts.includes(name));
}

export function storedVersion(image: string, version: string, directory: string): StoredVersion {
  // A version without a manifest is shown as damaged, and `farm image verify` says why: one bad image must not hide the
  // others.
  const manifest = readManifest(directory);
  return {
    image,
    version,
    directory,
    manifest,
    built: manifest === undefined ? 0 : statSync(join(directory, 'manifest.json')).mtimeMs,
  };
}

/** Returns the names of the directories in `directory`; none if it does not exist. */
function namesIn(directory: string): readonly string[] {
  const entries = unlessError(['ENOENT'], () => readdirSync(directory, { withFileTypes: true })) ?? [];
  return entries
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => name)
    .sort();
}

/** Returns the image of this name. Throws `image.unknown`. */
export function findImage(farm: string, name: string): StoredImage {
  const images = storedImages(farm);
  const image = images.find((each) => each.name === name);
  if (image !== undefined) return image;
  const names = images.map((each) => each.name);
  const hint =
    names.length === 0
      ? `there are none yet; to build this one, run: farm image build ${shellWord(name)}`
      : `the images are: ${names.join(', ')}`;
  throw new FarmError('image.unknown', `there is no image ${name}${didYouMean(name, names)}`, hint);
}

/** Resolves `NAME` (current version) or `NAME/VERSION` (a prefix suffices). Throws `image.unknown`, `image.version`. */
export function findVersion(farm: string, reference: string): StoredVersion {
  const [name = '', wanted, ...rest] = reference.split('/');
  const image = findImage(farm, name);
  const known = image.versions.map(({ version }) => version);
  const hint = known.length === 0 ? `build it: farm image build ${name}` : `its versions are: ${known.join(', ')}`;
  if (wanted === undefined) {
    const current = image.versions.find(({ version }) => version === image.current);
    if (current === undefined) throw new FarmError('image.version', `image ${name} has no current version`, hint);
    return current;
  }
  const found =
    wanted === '' || rest.length > 0 ? [] : image.versions.filter(({ version }) => version.startsWith(wanted));
  const [version] = found;
  if (version !== undefined && found.length === 1) return version;
  const guess = found.length === 0 ? didYouMean(wanted, known) : '';
  throw new FarmError(
    'image.version',
    `image ${name} has ${found.length === 0 ? 'no' : `${found.length} versions that begin with`} ${found.length === 0 ? 'version ' : ''}${wanted}${guess}`,
    hint,
  );
}

/** Validates a new image name. Throws `image.name`. */
export function newImageName(name: string): string {
  if (imageNamePattern.test(name)) return name;
  throw new FarmError(
    'image.name',
    `${JSON.stringify(name)} is not a valid image name`,
    'use lower-case letters, digits, dots, hyphens and underscores, and begin with a letter or digit',
  );
}

/** Returns the manifest of a version. Throws `image.damaged`. */
export function manifestOf({ image, version, directory, manifest }: StoredVersion): ImageManifest {
  if (manifest !== undefined) return manifest;
  const path = join(directory, 'manifest.json');
  const why = existsSync(path) ? `${path} is not a manifest` : `${path} is missing`;
  throw new FarmError(
    'image.damaged',
    `image ${image}/${version} is damaged: ${why}`,
    `see the details with: farm image verify ${image}/${version}`,
  );
}
