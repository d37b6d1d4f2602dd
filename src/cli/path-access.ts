// Finds the directory in a path that a user cannot traverse (path_resolution(7)).
import { spawnSync } from 'node:child_process';
import { existsSync, realpathSync, statSync } from 'node:fs';
import { dirname } from 'node:path';

/** Without `uid`, a user who owns no files. */
export interface UserIds {
  readonly uid?: number;
  readonly groups: readonly number[];
}

export const unprivilegedUser: UserIds = { groups: [] };

/** Looks up a user through NSS. Returns `unprivilegedUser` if there is none. */
export function lookUpUserIds(user: string): UserIds {
  const numbers = (option: string): readonly number[] =>
    spawnSync('id', [option, user], { encoding: 'utf8' }).stdout.split(/\s+/).filter(Boolean).map(Number);
  const [uid] = numbers('-u');
  return uid === undefined ? unprivilegedUser : { uid, groups: numbers('-G') };
}

/**
 * Returns the first component of `path`, including the last, that denies the user search permission. For a symbolic
 * link, that may be a directory above its target.
 */
export function firstInaccessible(path: string, ids: UserIds): string | undefined {
  const parent = dirname(path);
  const above = parent === path ? undefined : firstInaccessible(parent, ids);
  if (above !== undefined || !existsSync(path)) return above;
  const target = realpathSync(path);
  if (target !== path) return firstInaccessible(target, ids);
  const { mode, uid, gid } = statSync(path);
  const bit = uid === ids.uid ? 0o100 : ids.groups.includes(gid) ? 0o010 : 0o001;
  return (mode & bit) !== 0 || kernelAdmits(path, ids) ? undefined : path;
}

/** An ACL may admit a user whom the mode does not. Only root can try that out. */
function kernelAdmits(path: string, { uid, groups }: UserIds): boolean {
  // setpriv would leave root its capabilities, which the service may lack.
  if (uid === undefined || uid === 0 || groups.length === 0) return false;
  const asUser = [`--reuid=${uid}`, `--regid=${groups[0]}`, `--groups=${groups.join(',')}`];
  return spawnSync('setpriv', [...asUser, 'test', '-x', path]).status === 0;
}
