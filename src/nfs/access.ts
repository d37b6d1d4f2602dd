// Decides what a user may do with an object: POSIX permissions as the Linux server applies them to NFS, RFC 1813 4.4.
// Also maps callers to users by the rules of an export (squashing, exports(5)).
import type { Credential } from '../rpc/message.ts';
import { lastPrivilegedPort } from '../rpc/program.ts';
import type { AclUser, AttributeChange, Attributes, Kind } from '../tree/tree.ts';

export type User = AclUser;

/** The options of an export, as in exports(5). */
export interface Access {
  readonly readOnly: boolean;
  /** Callers that become `anonuid` and `anongid`: none, only user and group 0, or all. A call without a credential always does. */
  readonly squash: 'none' | 'root' | 'all';
  readonly anonuid: number;
  readonly anongid: number;
  /** Accepts calls from source ports below 1024 only. Only root of a node can use these ports; without this, any program there could claim to be root. */
  readonly privileged: boolean;
}

/** User and group id of `nobody` on Linux. */
export const overflowId = 65_534;

/**
 * The further group by which the agent of a node, and its criu, are told from other programs of root. They open files for the jobs of all users, so an export
 * that squashes root takes them for the owner of whatever is not root's. That gives nothing away: root of a node can become any user.
 * templates/root/usr/lib/farm/start has the same number.
 */
export const agentGroup = 60_817;

/** Believes all callers, from any port. For trees that are served to the machine's own kernel, or that check permissions themselves. */
export const openAccess: Access = { readOnly: false, squash: 'none', anonuid: overflowId, anongid: overflowId, privileged: false };

const setUid = 0o4000;
const setGid = 0o2000;
const sticky = 0o1000;
const groupExecute = 0o010;

const rights = { read: 4, write: 2, execute: 1, changeNames: 3 } as const;

/** The bits of ACCESS (RFC 1813 3.3.4). */
export const accessBits = { read: 1, lookup: 2, modify: 4, extend: 8, delete: 16, execute: 32 } as const;

/** Returns the user that an export takes a caller for. As on the Linux server, squashing `root` also replaces group 0 among the further groups. */
export function userOf(credential: Credential, { squash, anonuid, anongid }: Access): User {
  if (credential.flavor === 'none' || squash === 'all') return { uid: anonuid, gid: anongid, gids: [] };
  const { uid, gid, gids } = credential;
  if (squash === 'none' || (uid !== 0 && gid !== 0 && !gids.includes(0))) return credential;
  const group = (id: number) => (id === 0 ? anongid : id);
  return { uid: uid === 0 ? anonuid : uid, gid: group(gid), gids: gids.map(group), ...(uid === 0 && gids.includes(agentGroup) && { isAnyone: true }) };
}

/** Returns true if the export accepts calls from this source port. */
export function hears({ privileged }: Access, port: number): boolean {
  return !privileged || port <= lastPrivilegedPort;
}

function isMember(user: User, gid: number): boolean {
  return user.gid === gid || user.gids.includes(gid) || (user.isAnyone === true && gid !== 0);
}

function isUser(user: User, uid: number): boolean {
  return user.uid === uid || (user.isAnyone === true && uid !== 0);
}

/** Returns true if the object's mode or ACL gives the user this right. Root has all rights, except to execute a file that nobody may execute. */
export function permits(object: Attributes, user: User, right: keyof typeof rights): boolean {
  if (user.uid === 0 || (user.isAnyone && object.uid !== 0)) return right !== 'execute' || object.kind === 'directory' || (object.mode & 0o111) !== 0;
  const wanted = rights[right];
  const [group, others] = [(object.mode >> 3) & 0o7, object.mode & 0o7];
  // With an ACL the group bits are its mask: no entry grants more, and Linux ignores an ACL whose mask is empty.
  if (user.uid !== object.uid && group !== 0 && ((group | others) & wanted) === wanted) {
    const byAcl = object.acl?.permits(user, wanted);
    if (byAcl !== undefined) return byAcl;
  }
  const shift = user.uid === object.uid ? 6 : isMember(user, object.gid) ? 3 : 0;
  return ((object.mode >> shift) & wanted) === wanted;
}

/**
 * Returns true if READ is allowed. The owner may always read, because the file may have been opened before its mode changed. A user who may execute the
 * file may read it too, because a client reads a program to execute it (RFC 1813 4.4).
 */
export function mayRead(file: Attributes, user: User): boolean {
  return user.uid === file.uid || permits(file, user, 'read') || permits(file, user, 'execute');
}

/** Returns true if WRITE, COMMIT and a new size are allowed. The owner may always write, for the reason given at `mayRead`. */
export function mayWrite(file: Attributes, user: User): boolean {
  return user.uid === file.uid || permits(file, user, 'write');
}

/** Returns true if the user may add names to the directory and remove names from it. */
export function mayChangeNames(directory: Attributes, user: User): boolean {
  return permits(directory, user, 'changeNames');
}

/** Returns true if the user may remove the name of `object` from `directory`. In a sticky directory, only the owner of one of the two may. */
export function mayRemove(directory: Attributes, object: Attributes, user: User): boolean {
  if (!mayChangeNames(directory, user)) return false;
  return (directory.mode & sticky) === 0 || user.uid === 0 || isUser(user, directory.uid) || isUser(user, object.uid);
}

/** Returns the granted ones of the `asked` ACCESS bits. A read-only export does not stop writes to devices, FIFOs and sockets: these are on the client. */
export function grantedAccess(object: Attributes, user: User, asked: number, readOnly: boolean): number {
  const read = permits(object, user, 'read');
  const write =
    permits(object, user, object.kind === 'directory' ? 'changeNames' : 'write') && !(readOnly && ['file', 'directory', 'symlink'].includes(object.kind));
  const execute = permits(object, user, 'execute');
  let granted = read ? accessBits.read : 0;
  if (object.kind === 'directory') {
    if (execute) granted |= accessBits.lookup;
    if (write) granted |= accessBits.modify | accessBits.extend | accessBits.delete;
  } else {
    if (write) granted |= accessBits.modify | accessBits.extend;
    if (execute) granted |= accessBits.execute;
  }
  return granted & asked;
}

/** The answer to a SETATTR: the change to make, with the set-id bits that it takes away, or the status that refuses it. */
type ChangeRuling = { readonly change: AttributeChange } | { readonly refused: 'PERM' | 'ACCES' };

export function ruleChange(object: Attributes, user: User, asked: AttributeChange): ChangeRuling {
  const root = user.uid === 0;
  const owner = root || isUser(user, object.uid);
  const { uid, gid, size } = asked;
  // A symlink's mode means nothing and cannot be changed on Linux; clients that copy attributes must not fail over it.
  const mode = object.kind === 'symlink' ? undefined : asked.mode;
  const givenTime = (asked.atime !== undefined && asked.atime !== 'now') || (asked.mtime !== undefined && asked.mtime !== 'now');
  const nowTime = asked.atime === 'now' || asked.mtime === 'now';
  if ((mode !== undefined || uid !== undefined || gid !== undefined || givenTime) && !owner) return { refused: 'PERM' };
  if (!root && uid !== undefined && uid !== object.uid && !(user.isAnyone && uid !== 0)) return { refused: 'PERM' };
  if (!root && gid !== undefined && gid !== object.gid && !isMember(user, gid)) return { refused: 'PERM' };
  if (nowTime && !owner && !permits(object, user, 'write')) return { refused: 'ACCES' };
  if (size !== undefined && !mayWrite(object, user)) return { refused: 'ACCES' };
  const { mode: _, ...rest } = asked;
  const newMode = modeAfterChange(object, user, { ...rest, ...(mode !== undefined && { mode }) });
  return { change: { ...rest, ...(newMode !== undefined && { mode: newMode }) } };
}

/** Returns the mode after a permitted change; undefined if the mode stays as it is. */
function modeAfterChange(object: Attributes, user: User, change: AttributeChange): number | undefined {
  let mode = change.mode ?? object.mode;
  const owned = change.uid !== undefined || change.gid !== undefined;
  const written = change.size !== undefined && user.uid !== 0;
  if (object.kind !== 'directory' && object.kind !== 'symlink' && (owned || written)) mode = withoutSetId(mode);
  // A user cannot give a program the rights of a group that the user is not in (POSIX chmod).
  if (change.mode !== undefined && user.uid !== 0 && !isMember(user, change.gid ?? object.gid)) mode &= ~setGid;
  return change.mode !== undefined || mode !== object.mode ? mode : undefined;
}

/** Removes the set-id bits. Set-gid without group execute stays: that is the old mark for mandatory locks and gives no right. */
function withoutSetId(mode: number): number {
  return (mode & groupExecute) !== 0 ? mode & ~(setUid | setGid) : mode & ~setUid;
}

/** Returns the mode after a WRITE by `user`, undefined if it stays the same. A WRITE removes the set-id bits, unless root writes. */
export function modeAfterWrite(file: Attributes, user: User): number | undefined {
  if (user.uid === 0 || (file.mode & (setUid | setGid)) === 0) return undefined;
  const mode = withoutSetId(file.mode);
  return mode === file.mode ? undefined : mode;
}

/**
 * Returns owner and mode of a new object. The object belongs to the caller; in a set-gid directory, it gets the directory's group. Only root can create
 * objects that belong to others.
 */
export function initialAttributes(directory: Attributes, user: User, kind: Kind, asked: AttributeChange): AttributeChange {
  const inherited = (directory.mode & setGid) !== 0 ? directory.gid : user.gid;
  const uid = user.uid === 0 ? (asked.uid ?? user.uid) : user.uid;
  const gid = asked.gid !== undefined && (user.uid === 0 || isMember(user, asked.gid)) ? asked.gid : inherited;
  const { size, ...rest } = asked;
  return { ...rest, ...(kind === 'file' && size !== undefined && { size }), uid, gid, mode: initialMode(directory, user, kind, asked.mode, gid) };
}

function initialMode(directory: Attributes, user: User, kind: Kind, asked: number | undefined, gid: number): number {
  if (kind === 'symlink') return 0o777;
  if (kind === 'directory') {
    const mode = asked ?? 0o700;
    return (directory.mode & setGid) !== 0 ? mode | setGid : mode;
  }
  const mode = asked ?? 0o600;
  return user.uid !== 0 && !isMember(user, gid) && (mode & groupExecute) !== 0 ? mode & ~setGid : mode;
}
