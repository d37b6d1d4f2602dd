// Resolves owner names in template headers against each image's passwd(5) and group(5).
import { lstatSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { FarmError, systemCode } from '../base/errors.ts';
import { imagesDirectory } from '../config/directory.ts';
import type { Farm } from '../config/farm.ts';
import { isAccountName } from '../templating/template-file.ts';
import type { OverlayFile } from '../vfs/graft.ts';

type OwnerNames = NonNullable<OverlayFile['ownerNames']>;

/** The users and groups of one image, by name. */
interface Accounts {
  readonly user: ReadonlyMap<string, number>;
  readonly group: ReadonlyMap<string, number>;
}

/**
 * Resolves owners against the image at `root`. Files with unknown owners are omitted rather than given to another user.
 */
export function withOwners(files: readonly OverlayFile[], root: string): readonly OverlayFile[] {
  if (files.every(({ ownerNames }) => ownerNames === undefined)) return files;
  const accounts = accountsOf(root);
  return files.flatMap((file) => {
    if (file.ownerNames === undefined) return file;
    const { ownerNames, ...rest } = file;
    const { user, group } = ownerNames;
    const uid = user === undefined ? file.uid : accounts.user.get(user);
    const gid = group === undefined ? file.gid : accounts.group.get(group);
    return uid === undefined || gid === undefined ? [] : [{ ...rest, uid, gid }];
  });
}

/** Resolves owners for all `nodes`. Throws `overlay.owner` if their images disagree or none is built. */
export function withCommonOwners(
  files: readonly OverlayFile[],
  { directory, nodes }: Pick<Farm, 'directory' | 'nodes'>,
): readonly OverlayFile[] {
  const named = files.filter(({ ownerNames }) => ownerNames !== undefined);
  if (named.length === 0) return files;
  const roots = imagesOf(nodes).map((image) => currentRoot(directory, image));
  const byImage = roots.map((root) => new Map(withOwners(named, root).map((file) => [file.path, file])));
  return files.map((file) => {
    if (file.ownerNames === undefined) return file;
    const [one, ...others] = byImage.map((found) => found.get(file.path));
    if (one !== undefined && others.every((other) => other?.uid === one.uid && other.gid === one.gid)) return one;
    const { user, group } = file.ownerNames;
    const who = [user, group].filter((name) => name !== undefined).join(':');
    const message = `${file.origin}:1: the images of these nodes do not agree on a numeric id for ${who}`;
    throw new FarmError(
      'overlay.owner',
      message,
      'write numeric ids, or limit the file to nodes that use the same image, and build that image',
    );
  });
}

/** A template whose owner is missing from an image. */
interface UnknownOwner {
  readonly origin: string;
  readonly error: FarmError;
  readonly isKnownElsewhere: boolean;
}

/** Returns the templates whose owner is missing from a current node image. Depends on the image version. */
export function unknownOwners(
  { directory, nodes }: Pick<Farm, 'directory' | 'nodes'>,
  files: readonly OverlayFile[],
): readonly UnknownOwner[] {
  if (files.every(({ ownerNames }) => ownerNames === undefined)) return [];
  const byOrigin = new Map(
    files.flatMap(({ origin = '', ownerNames }) => (ownerNames === undefined ? [] : [[origin, ownerNames] as const])),
  );
  const images = imagesOf(nodes).flatMap((image) => builtAccounts(directory, image));
  return [...byOrigin].flatMap(([origin, names]) => {
    const lacking = images.flatMap(([image, accounts]) =>
      unknown(names, accounts).length === 0
        ? []
        : [`image ${image} has no ${unknown(names, accounts).join(' and no ')}`],
    );
    if (lacking.length === 0) return [];
    const hint = 'correct the name, write the number, or add the package that brings it to the image';
    const error = new FarmError('overlay.owner', `${origin}:1: ${lacking.join('; ')}`, hint);
    return [{ origin, error, isKnownElsewhere: lacking.length < images.length }];
  });
}

/** Names of the owner and the group of a file, or their numbers. */
export interface NamedOwner {
  readonly owner: string;
  readonly group: string;
}

/** Maps a file's uid and gid to names, which are portable between images. */
export function namedOwnerOf(
  directory: string,
  version: string,
  { uid, gid }: Pick<OverlayFile, 'uid' | 'gid'>,
): NamedOwner {
  const accounts = accountsOf(join(imagesDirectory(directory), version, 'root'));
  const word = (names: ReadonlyMap<string, number>, id: number): string => {
    const found = id === 0 ? 'root' : [...names].find(([, number]) => number === id)?.[0];
    return found !== undefined && isAccountName(found) ? found : String(id);
  };
  return { owner: word(accounts.user, uid), group: word(accounts.group, gid) };
}

/** Returns a label such as `user munge` for each name missing from the image. */
function unknown({ user, group }: OwnerNames, accounts: Accounts): readonly string[] {
  return [
    ...(user === undefined || accounts.user.has(user) ? [] : [`user ${user}`]),
    ...(group === undefined || accounts.group.has(group) ? [] : [`group ${group}`]),
  ];
}

/** Returns the names of the images that these nodes boot. */
export function imagesOf(nodes: Farm['nodes']): readonly string[] {
  return [...new Set(nodes.map(({ profile }) => profile.image))];
}

/** Returns the users and groups of each built image that a profile or a node names. */
export function imageAccounts({
  directory,
  profiles,
  nodes,
}: Pick<Farm, 'directory' | 'profiles' | 'nodes'>): readonly Accounts[] {
  const images = new Set([...profiles.map(({ image }) => image), ...imagesOf(nodes)]);
  return [...images].flatMap((image) => builtAccounts(directory, image).map(([, accounts]) => accounts));
}

export function currentRoot(directory: string, image: string): string {
  return join(imagesDirectory(directory), image, 'current', 'root');
}

function builtAccounts(directory: string, image: string): readonly (readonly [string, Accounts])[] {
  const root = currentRoot(directory, image);
  return lstatSync(root, { throwIfNoEntry: false }) === undefined ? [] : [[image, accountsOf(root)]];
}

export function accountsOf(root: string): Accounts {
  return { user: numbersIn(join(root, 'etc/passwd')), group: numbersIn(join(root, 'etc/group')) };
}

/** Maps names to ids. Symlinks are ignored: they could point outside the image. */
function numbersIn(path: string): ReadonlyMap<string, number> {
  let text = '';
  try {
    if (lstatSync(path).isFile()) text = readFileSync(path, 'utf8');
  } catch (error) {
    if (systemCode(error) !== 'ENOENT') throw error;
  }
  return new Map(text.matchAll(/^([^:\n]+):[^:\n]*:(\d+):/gm).map(([, name = '', number]) => [name, Number(number)]));
}
