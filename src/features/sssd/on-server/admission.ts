// Decides which of the directory's users and groups exist in the farm. Whoever edits the directory chooses their names
// and ids, so none may be that of root, of the system, or of an account that the farm has or had. Pure.
import { isUserId } from '../../../cluster/user-ids.ts';
import type { Group } from '../../../config/users/accounts.ts';
import type { PasswdEntry } from './protocol.ts';

/** The accounts of one source, such as farm.yaml or an image. */
export interface OwnAccounts {
  /** Completes "belongs to", as in `farm.yaml`. */
  readonly source: string;
  readonly user: ReadonlyMap<string, number>;
  readonly group: ReadonlyMap<string, number>;
}

export interface Taken {
  readonly present: readonly OwnAccounts[];
  /** The uids that own files but are no account on nodes, with their logins. The same person may keep such a uid. */
  readonly reserved: ReadonlyMap<number, string | undefined>;
  /** The gids that the farm's groups have had, with their names. A group with such a name may keep its gid. */
  readonly formerGroups: ReadonlyMap<number, readonly string[]>;
}

/** The group `users`, which has no rights, and is the primary group in many directories. */
const usersGid = 100;

/** Follows the name of a group if the nodes have another of that name, such as `staff`. */
export const groupSuffix = '@directory';

/** The relaxed rules of systemd's USER_NAMES.md, without the characters that JSON escapes. */
export function isValidName(name: string): boolean {
  return /^(?![-\s]|\d+$|\.\.?$)[^\p{Cc}:/"\\\ufffd]{1,200}(?<!\s)$/u.test(name);
}

function holderOf(
  id: number,
  kind: 'user' | 'group',
  name: string,
  { present, reserved, formerGroups }: Taken,
): string | undefined {
  if (!isUserId(id)) return 'the system';
  const owner = present.find((accounts) => accounts[kind].values().some((each) => each === id));
  if (owner !== undefined) return owner.source;
  if (kind === 'group' && formerGroups.get(id)?.includes(name) === false) return 'a former group';
  return reserved.has(id) && reserved.get(id) !== name ? 'a former user, or an account of the server' : undefined;
}

/** Returns undefined if the user is admitted. `groupName` is that of the primary group. */
export function userProblem({ name, uid, gid }: PasswdEntry, taken: Taken, groupName = name): string | undefined {
  if (!isValidName(name)) return 'the name is not valid on nodes';
  const namesake = taken.present.find(({ user }) => user.has(name));
  if (namesake !== undefined) return `the name belongs to ${namesake.source}`;
  const ofUid = holderOf(uid, 'user', name, taken);
  if (ofUid !== undefined) return `uid ${uid} belongs to ${ofUid}`;
  const ofGid = gid === usersGid ? undefined : holderOf(gid, 'group', groupName, taken);
  return ofGid && `gid ${gid} belongs to ${ofGid}`;
}

/** Returns the user with fields that passwd(5) can hold, and defaults for those that the directory lacks. */
export function userForNodes(entry: PasswdEntry): PasswdEntry {
  const isPath = (text: string) => /^(?:\/(?!\.\.?(?:\/|$))[^\p{Cc}:/"\\]+)+$/u.test(text);
  return {
    ...entry,
    gecos: entry.gecos.replace(/[\p{Cc}:"\\]/gu, ''),
    home: isPath(entry.home) ? entry.home : `/home/${entry.name}`,
    shell: entry.shell === '' ? '/bin/bash' : isPath(entry.shell) ? entry.shell : '/bin/false',
  };
}

/** Returns undefined if the group is not admitted. */
export function groupForNodes({ name, gid }: Group, taken: Taken): Group | undefined {
  if (!isValidName(name) || holderOf(gid, 'group', name, taken) !== undefined) return undefined;
  return { name: taken.present.some(({ group }) => group.has(name)) ? `${name}${groupSuffix}` : name, gid };
}
