// Decides which identities a node of a sealed farm may claim in NFS calls: those of the users who are logged in there.

import { isUserId } from '../../cluster/user-ids.ts';
import type { Farm } from '../../config/farm.ts';
import type { CallerChecks, Logins, NodeLogins } from '../../config/node-trust.ts';
import type { Access, User } from '../../protocols/nfs/access.ts';
import type { CallerCheck } from '../../protocols/nfs/exports.ts';

type Accounts = Pick<Farm, 'users' | 'groups'>;

/** The gids of each user of a farm, by uid. */
type Memberships = ReadonlyMap<number, ReadonlySet<number>>;

function membershipsOf({ users, groups }: Accounts): Memberships {
  const gidByName = new Map(groups.map(({ name, gid }) => [name, gid]));
  return new Map(
    users.map(({ uid, gid, groups: names }) => [
      uid,
      new Set([gid, ...names.flatMap((name) => gidByName.get(name) ?? [])]),
    ]),
  );
}

interface SealedTree {
  readonly memberships: Memberships;
  /** The gids of the farm's groups. */
  readonly ownGids: ReadonlySet<number>;
  readonly logins: NodeLogins;
  readonly isShared: boolean;
  readonly access: Pick<Access, 'anonuid' | 'anongid'>;
}

/** An id that farm.yaml has got since a login from the directory is no longer that user's. */
function presentUsers({ memberships, ownGids, logins: { uids, others = [] } }: SealedTree): Memberships {
  const present = new Map<number, ReadonlySet<number>>();
  for (const uid of uids) {
    const gids = memberships.get(uid);
    if (gids !== undefined) present.set(uid, gids);
  }
  for (const { uid, gid, groups } of others)
    if (!memberships.has(uid)) present.set(uid, new Set([gid, ...groups]).difference(ownGids));
  return present;
}

/**
 * A logged-in user has the usual permissions, with the groups of farm.yaml or of the directory. All other callers,
 * root included, are refused the objects of users who are not logged in on the node.
 */
function sealedCallerCheck(tree: SealedTree): CallerCheck {
  const { memberships, isShared, access } = tree;
  const present = presentUsers(tree);
  const logins = [...present.keys()];
  const otherUids = new Set(tree.logins.otherUids);
  // Shared paths keep the files of removed users. In a root, other high uids belong to the image.
  const isUser = (uid: number) =>
    memberships.has(uid) || otherUids.has(uid) || (isShared && isUserId(uid) && uid !== access.anonuid);
  const isPresent = (uid: number) => present.has(uid);
  const isHeldBy = (uids: readonly number[], gid: number) => uids.some((uid) => present.get(uid)?.has(gid));

  function withGroupsOf(uids: readonly number[], caller: User): User {
    const mayClaim = (gid: number) => !isUserId(gid) || gid === access.anongid || isHeldBy(uids, gid);
    return { ...caller, gid: mayClaim(caller.gid) ? caller.gid : access.anongid, gids: caller.gids.filter(mayClaim) };
  }

  return (caller, object) => {
    if (isPresent(caller.uid)) return withGroupsOf([caller.uid], caller);
    if (isUser(object.uid) && !isPresent(object.uid)) return undefined;
    if (isUser(caller.uid)) return isShared ? undefined : withGroupsOf([], caller);
    const { isAnyone, ...system } = withGroupsOf(logins, caller);
    // The agent counts as a member of every group, which would open the folders that root owns for a class.
    return isAnyone === true && (object.uid !== 0 || isHeldBy(logins, object.gid)) ? { ...system, isAnyone } : system;
  };
}

/** The checks for all nodes and trees of a farm, made on first use. */
export class LoginChecks implements CallerChecks {
  private readonly memberships: Memberships;
  private readonly ownGids: ReadonlySet<number>;
  private readonly checks = new Map<string, CallerCheck>();
  private logins: Logins;

  constructor(accounts: Accounts, logins: Logins) {
    this.memberships = membershipsOf(accounts);
    this.ownGids = new Set(accounts.groups.map(({ gid }) => gid));
    this.logins = logins;
  }

  setLogins(logins: Logins): void {
    this.logins = logins;
    this.checks.clear();
  }

  of(node: string, sharedPath: string | undefined, access: SealedTree['access']): CallerCheck {
    const key = `${node} ${sharedPath}`;
    const known = this.checks.get(key);
    if (known !== undefined) return known;
    const { memberships, ownGids } = this;
    const logins = this.logins.get(node) ?? { uids: [] };
    const check = sealedCallerCheck({ memberships, ownGids, logins, isShared: sharedPath !== undefined, access });
    this.checks.set(key, check);
    return check;
  }
}
