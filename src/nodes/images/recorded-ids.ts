// Keeps NAME.ids in the farm directory, which lists the ids of all accounts that the image NAME has ever had.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { unlessError } from '../../base/errors.ts';
import { chownToDirectoryOwner } from '../../base/files/owner.ts';
import { readInput } from '../../base/files/read-input.ts';
import { replaceFile } from '../../base/files/replace-file.ts';
import type { Farm } from '../../config/farm.ts';
import { type AccountId, formatIds, isDynamicId, mergeIds, parseIds } from '../../image/account-ids.ts';
import { storedImages } from '../../image-store/stored-images.ts';
import { accountsOf } from '../../overlays/file-owners.ts';
import { bootsNext, profilesUsingImage } from './image-uses.ts';

const heading = `# farm image build gives these accounts these ids, and gives the ids to no others. Keep this file with the recipe.
# If two lines have the same name or the same id, the first one counts.
`;

function idsFile(farm: string, image: string): string {
  return join(farm, `${image}.ids`);
}

/** Returns the accounts of the version in `directory` whose ids a build could change. */
function dynamicIds(directory: string): readonly AccountId[] {
  const accounts = accountsOf(join(directory, 'root'));
  return (['user', 'group'] as const)
    .flatMap((kind) => [...accounts[kind]].map(([name, id]) => ({ kind, name, id })))
    .filter(({ name, id }) => isDynamicId(id) && /^[^\s#]\S*$/.test(name));
}

function readIds(farm: string, image: string): readonly AccountId[] {
  const path = idsFile(farm, image);
  return parseIds(unlessError(['ENOENT'], () => readInput(path, 'settings').toString()) ?? '', path);
}

/** Returns the accounts of the current version, and those of all versions from the newest to the oldest. */
function storedIds(farm: string, image: string) {
  const { versions = [], current } = storedImages(farm).find(({ name }) => name === image) ?? {};
  return {
    current: versions.filter(({ version }) => version === current).flatMap(({ directory }) => dynamicIds(directory)),
    all: versions.flatMap(({ directory }) => dynamicIds(directory)),
  };
}

/** The file comes first, so that it can be edited or copied from another server. An image need not have one. */
function knownIds(farm: string, image: string): readonly AccountId[] {
  const { current, all } = storedIds(farm, image);
  return mergeIds(readIds(farm, image), current, all);
}

/**
 * Returns the ids for a build. A new image starts with those of the farm's other images, preferring the one that most
 * nodes use. Throws `image.ids`.
 */
export function idsForBuild(farm: Pick<Farm, 'directory' | 'nodes' | 'profiles'>, image: string): readonly AccountId[] {
  const { directory } = farm;
  const built = storedImages(directory).flatMap(({ name, versions }) => (versions.length > 0 ? [name] : []));
  if (built.includes(image) || existsSync(idsFile(directory, image))) return knownIds(directory, image);
  const others = built.toSorted(
    (a, b) =>
      bootsNext(farm, b).length - bootsNext(farm, a).length ||
      profilesUsingImage(farm, b).length - profilesUsingImage(farm, a).length,
  );
  return mergeIds(...others.map((name) => knownIds(directory, name)));
}

/** Records the ids of the image's current version in front of all earlier ones, including `more`. Throws `image.ids`. */
export function recordIds(farm: string, image: string, more: readonly AccountId[] = []): void {
  const { current, all } = storedIds(farm, image);
  const written = readIds(farm, image);
  const ids = mergeIds(current, written, more, all);
  if (formatIds(ids) === formatIds(written)) return;
  const path = idsFile(farm, image);
  const isNew = !existsSync(path);
  replaceFile(path, heading + formatIds(ids));
  if (isNew) chownToDirectoryOwner(path, farm);
}

/**
 * Follows a change of the current version that is not a build. `origin` is the image from which it was copied or
 * renamed. Images that were only ever imported get no file. Throws `image.ids`.
 */
export function updateRecordedIds(farm: string, image: string, origin = image): void {
  if ([image, origin].some((name) => existsSync(idsFile(farm, name)))) recordIds(farm, image, readIds(farm, origin));
}
