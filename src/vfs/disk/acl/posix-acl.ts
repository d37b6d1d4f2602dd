// Converts POSIX ACLs from and to extended attributes (linux/posix_acl_xattr.h), and applies them as acl(5) describes.
import { type AclUser, type PosixAcl, TreeError } from '../../tree.ts';

export const aclTags = { owner: 1, user: 2, owningGroup: 4, group: 8, mask: 16, other: 32 } as const;
const version = 2;
const headerBytes = 4;
const entryBytes = 8;

/** Returns undefined for an empty buffer. Throws IO for an unknown format. */
export function decodeAcl(bytes: Buffer): PosixAcl | undefined {
  if (bytes.length === 0) return undefined;
  if (bytes.length % entryBytes !== headerBytes || bytes.readUInt32LE(0) !== version)
    throw new TreeError('IO', 'an ACL has an unknown format');
  return Array.from({ length: (bytes.length - headerBytes) / entryBytes }, (_, index) => {
    const offset = headerBytes + index * entryBytes;
    return {
      tag: bytes.readUInt16LE(offset),
      rights: bytes.readUInt16LE(offset + 2),
      id: bytes.readUInt32LE(offset + 4),
    };
  });
}

export function encodeAcl(acl: PosixAcl): Buffer {
  const bytes = Buffer.alloc(headerBytes + acl.length * entryBytes);
  bytes.writeUInt32LE(version, 0);
  for (const [index, { tag, rights, id }] of acl.entries()) {
    const offset = headerBytes + index * entryBytes;
    bytes.writeUInt16LE(tag, offset);
    bytes.writeUInt16LE(rights, offset + 2);
    bytes.writeUInt32LE(id, offset + 4);
  }
  return bytes;
}

function rightsOf(acl: PosixAcl, wanted: number): number | undefined {
  return acl.find(({ tag }) => tag === wanted)?.rights;
}

/**
 * Returns true if the ACL grants all `wanted` permissions to `user`, who must not be the owner. `gid` is the object's
 * group.
 */
export function aclPermits(acl: PosixAcl, gid: number, user: AclUser, wanted: number): boolean {
  const mask = rightsOf(acl, aclTags.mask) ?? 0o7;
  const grants = ({ rights }: PosixAcl[number]): boolean => (rights & mask & wanted) === wanted;
  const isForOthers = ((rightsOf(acl, aclTags.other) ?? 0) & wanted) === wanted;
  const users = acl.filter(({ tag }) => tag === aclTags.user);
  const groups = acl.flatMap((entry) =>
    entry.tag === aclTags.owningGroup ? [{ ...entry, id: gid }] : entry.tag === aclTags.group ? [entry] : [],
  );
  if (user.isAnyone) return isForOthers || [...users, ...groups].some((entry) => entry.id !== 0 && grants(entry));
  const own = users.find(({ id }) => id === user.uid);
  if (own !== undefined) return grants(own);
  const memberships = groups.filter(({ id }) => id === user.gid || user.gids.includes(id));
  return memberships.length > 0 ? memberships.some(grants) : isForOthers;
}

/** Returns the permission bits that a default ACL withholds from new objects. */
export function withheldBy(acl: PosixAcl | undefined): number {
  if (acl === undefined) return 0;
  const group = rightsOf(acl, aclTags.mask) ?? rightsOf(acl, aclTags.owningGroup) ?? 0;
  return 0o777 & ~(((rightsOf(acl, aclTags.owner) ?? 0) << 6) | (group << 3) | (rightsOf(acl, aclTags.other) ?? 0));
}

/** The id of an entry that names no user or group. */
export const noAclId = 0xffff_ffff;

/** Returns the ACL that says the same as a mode. */
export function aclOfMode(mode: number): PosixAcl {
  return [aclTags.owner, aclTags.owningGroup, aclTags.other].map((tag, index) => ({
    tag,
    rights: (mode >> (6 - 3 * index)) & 0o7,
    id: noAclId,
  }));
}

/** Withholds nothing, and adds no entry. */
const noDefaultAcl = aclOfMode(0o777);

/** Returns the entries that the mode does not show, and that chmod(2) leaves alone. */
function hiddenEntries(acl: PosixAcl = []): PosixAcl {
  if (rightsOf(acl, aclTags.mask) === undefined) return [];
  return acl.filter(({ tag }) => tag === aclTags.user || tag === aclTags.owningGroup || tag === aclTags.group);
}

/** Returns true if an object's ACL is what a default ACL gives, apart from the mode. */
export function isInheritedFrom(acl: PosixAcl | undefined, defaultAcl: PosixAcl | undefined): boolean {
  return encodeAcl(hiddenEntries(acl)).equals(encodeAcl(hiddenEntries(defaultAcl)));
}

/** Returns the ACL that a new file with mode 0600 gets. */
export function privateFileAcl(defaultAcl: PosixAcl = noDefaultAcl): PosixAcl {
  const hidden = hiddenEntries(defaultAcl);
  return defaultAcl.map((entry) =>
    hidden.includes(entry) ? entry : { ...entry, rights: entry.tag === aclTags.owner ? entry.rights & 0o6 : 0 },
  );
}
