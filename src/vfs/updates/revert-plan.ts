// Works out every file that a revert takes back. It changes nothing, so the commands can show the plan beforehand.
import { FarmError } from '../../base/errors.ts';
import { printable } from '../../base/printable.ts';
import { shellWord } from '../../base/shell.ts';
import type { Steps } from '../../base/steps.ts';
import type { BaseObject } from '../base.ts';
import { isDirectoryDigest } from '../digest.ts';
import { type Edit, findEdits, isInPlace } from '../private/edits.ts';
import { entriesOf, idAt, isAtOrBelow, objectOf, type Root } from '../private/root.ts';
import type { ObjectId } from '../tree.ts';
import type { TreeConflict } from './conflicts.ts';
import { changedPackages, isAccountFile, type Packages } from './packages.ts';
import { type Difference, isLoginFile, isWithin, References } from './references.ts';
import { isChange, isDiscardedPath, type Treatment } from './restore.ts';

/** The administrator's request. It holds for any version of the image. */
export interface Selection {
  /** Each stands for all changes at or below it, and a package database for its packages too. */
  readonly paths: readonly string[];
  /** Only owner and mode of these return, unless the node has written the file. */
  readonly permissions: readonly string[];
  /** Directories that hide one of the base, and take only its owner and mode. */
  readonly directories: readonly string[];
  /** These stay, because Linux unmounts what is on a directory that disappears. */
  readonly mountPoints: readonly string[];
}

export const emptySelection: Selection = { paths: [], permissions: [], directories: [], mountPoints: [] };

/** A directory whose owner or mode is in conflict keeps its contents. */
export function selectConflicts(root: Root, conflicts: readonly TreeConflict[]): Selection {
  const parts = conflicts.flatMap(({ node, parts }) => (node === 'owner' || node === 'mode' ? parts : []));
  const permissions = parts.filter(({ edit }) => isInPlace(edit)).map(({ edit }) => edit.path);
  const directories = parts
    .filter(({ edit, now }) => !isInPlace(edit) && isDirectoryDigest(now.digest) && isDirectory(root, edit))
    .map(({ edit }) => edit.path);
  const others = new Set([...permissions, ...directories]);
  const paths = conflicts.map(({ path }) => path.replace(/^\/$/, '')).filter((path) => !others.has(path));
  return { paths, permissions, directories, mountPoints: [] };
}

export interface Step {
  readonly edit: Edit;
  /** `adopt` is for the `directories` of a selection. */
  readonly treatment: Treatment | 'adopt';
  /** The node's files in a directory that is discarded as a whole. */
  readonly contents: Edit[];
}

export interface Plan {
  readonly steps: ReadonlyMap<string, Step>;
  /** True if packages or accounts return, which must not happen under a running system. */
  readonly needsBoot: boolean;
  /** The paths without which logins would fail. */
  readonly forLogins: ReadonlySet<string>;
  /** Files that stay, although they may belong to the packages that return. */
  readonly left: readonly string[];
  /** A file that returns, and one that it needs for logins but that stays removed. */
  readonly lockout: readonly [file: string, lacked: string] | undefined;
}

export function* planRevert(root: Root, selection: Selection): Steps<Plan> {
  const packages = yield* changedPackages(root, (path) => selection.paths.some((top) => isRelated(top, path)));
  const changed = yield* findEdits(root, (edit) => !isDiscardedPath(edit.path) && isChange(root, edit));
  const treatmentOf = treatments(root, selection, packages);
  const steps = new Map<string, Step>();
  const whole = new Map<number, Step>();
  for (const edit of changed) {
    const outer = whole.get(edit.directory);
    const treatment = outer === undefined ? treatmentOf(edit) : 'inside';
    const step = outer ?? { edit, treatment, contents: [] };
    outer?.contents.push(edit);
    if (treatment !== 'inside') steps.set(edit.path, step);
    const isWhole = outer !== undefined || (treatment === 'discard' && !isInPlace(edit));
    if (isWhole && edit.id !== undefined && isDirectory(root, edit)) whole.set(edit.id, step);
    yield;
  }
  const { forLogins, lockout } = yield* protectLogins(root, changed, steps);
  const taken = returning(steps);
  return {
    steps,
    needsBoot: packages !== undefined || steps.keys().some(isAccountFile),
    forLogins,
    left: packages?.doubtful.filter((path) => !isWithin(path, taken)) ?? [],
    lockout,
  };
}

export function isRelated(one: string, other: string): boolean {
  return isAtOrBelow(one, other) || isAtOrBelow(other, one);
}

function isDirectory(root: Root, { id }: Edit): boolean {
  return id !== undefined && objectOf(root, id)?.kind === 'directory';
}

function treatments(
  root: Root,
  selection: Selection,
  packages: Packages | undefined,
): (edit: Edit) => Step['treatment'] {
  const tops = new Set(selection.paths);
  const permissions = new Set(selection.permissions);
  const directories = new Set(selection.directories);
  return (edit) => {
    const { path, below } = edit;
    if (isWithin(path, tops)) return isMadeFor(root, edit, selection.mountPoints) ? 'inside' : 'discard';
    if (permissions.has(path)) return permissionsTreatment(root, edit);
    if (directories.has(path) && isDirectory(root, edit)) return isInPlace(edit) ? 'permissions' : 'adopt';
    if (!packages?.has(edit)) return 'inside';
    if (!isDirectory(root, edit)) return 'discard';
    return below?.kind === 'directory' ? 'open' : 'prune';
  };
}

/** Returns true for a directory of the node's own that is one of `mountPoints`, or leads to one. */
function isMadeFor(root: Root, edit: Edit, mountPoints: readonly string[]): boolean {
  const isMade = edit.below === undefined && isDirectory(root, edit);
  return isMade && mountPoints.some((point) => isAtOrBelow(point, edit.path));
}

/** The base's owner and mode could disclose what the node has written to a file, or make it setuid. */
function permissionsTreatment(root: Root, edit: Edit): Treatment {
  const own = edit.id === undefined ? undefined : root.state.objects.get(edit.id);
  const isUnwritten = isInPlace(edit) && typeof own?.content !== 'number';
  return own?.kind === 'directory' || isUnwritten ? 'permissions' : 'discard';
}

/** Returns the paths at and below which the node will see the base. */
function returning(steps: ReadonlyMap<string, Step>): Set<string> {
  return new Set(
    [...steps].flatMap(([path, { treatment }]) => (treatment === 'discard' || treatment === 'prune' ? [path] : [])),
  );
}

/** Adds the node's settings that would lock everybody out, because they name a file that the other steps remove. */
function* protectLogins(
  root: Root,
  changed: readonly Edit[],
  steps: Map<string, Step>,
): Steps<Pick<Plan, 'forLogins' | 'lockout'>> {
  const taken = returning(steps);
  const references = new References(root, changed, taken);
  const differences = new Map<Edit, Difference>();
  for (const edit of changed.filter(({ path }) => isLoginFile(path)))
    differences.set(edit, yield* references.differenceAt(edit));
  const forLogins = new Set<string>();
  for (let count = -1; count !== forLogins.size;) {
    count = forLogins.size;
    for (const [edit, difference] of differences) {
      if (!references.breaksLogins(difference)) continue;
      forLogins.add(edit.path);
      if (!isWithin(edit.path, taken)) steps.set(edit.path, { edit, treatment: 'discard', contents: [] });
      taken.add(edit.path);
    }
  }
  for (const [{ path }, difference] of differences) {
    const lacked = isWithin(path, taken) ? references.lackedForLogins(difference) : undefined;
    if (lacked !== undefined) return { forLogins, lockout: [path, lacked] };
  }
  return { forLogins, lockout: undefined };
}

export function shownPath(path: string): string {
  return printable(Buffer.from(path, 'latin1').toString());
}

/** Throws `private.lockout` if nobody could log in after the plan. */
export function refuseLockout({ lockout }: Plan): void {
  if (lockout === undefined) return;
  const file = shownPath(lockout[0]);
  const lacked = shownPath(lockout[1]);
  throw new FarmError(
    'private.lockout',
    `nobody could log in, because the image's ${file} needs ${lacked}, which the node has removed`,
    `add ${shellWord(lacked)} to the command, or the package database if a package was removed`,
  );
}

/** Lists every file that a plan changes, also those in directories that go or return as a whole. */
export function filesOf(root: Root, { steps }: Plan): readonly string[] {
  const files = new Set<string>();
  const addOwn = (path: string, id: ObjectId | undefined): void => {
    for (const [name, child] of id === undefined ? [] : entriesOf(root, id)) {
      files.add(`${path}/${name}`);
      addOwn(`${path}/${name}`, child);
    }
  };
  const addHidden = (path: string, below: BaseObject | undefined): void => {
    for (const { name, id } of below?.directory?.visible(root.client, 0) ?? []) {
      if (idAt(root, `${path}/${name}`) === undefined) files.add(`${path}/${name}`);
      addHidden(`${path}/${name}`, root.base.object(id));
    }
  };
  for (const { edit, treatment } of steps.values()) {
    files.add(edit.path || '/');
    if (isInPlace(edit) || treatment === 'adopt' || treatment === 'permissions') continue;
    if (treatment === 'discard') addOwn(edit.path, edit.id);
    addHidden(edit.path, edit.below);
  }
  return [...files].sort();
}
