// How a node with `root: ram` gets its changed overlay files from the server: POST /agent/overlay.
//
// The files include password hashes and private keys, and any user of the node can send from its address. So requests and
// replies are both encrypted and authenticated, with a key that follows from the node's /etc/farm/key. A reply is bound
// to its request, so that nobody can bring a revoked key back by replaying an old one.
import { createCipheriv, createDecipheriv, hash, randomBytes } from 'node:crypto';
import * as z from 'zod/mini';
import {
  anyList,
  anyText,
  integer,
  integerIn,
  listOf,
  object,
  objectParser,
  optional,
  refined,
  text,
  textMatching,
  textUpTo,
} from '../../../base/json/schemas.ts';
import { overlayKey } from '../../key.ts';

export const overlayUpdatePath = '/agent/overlay';

/** The listing of what the node has been given. overlay.tar brings the first one, and the agent keeps it up to date. */
export const listingPath = 'etc/farm/overlay.json';

export const overlayPollMs = 10_000;
export const maxRequestedFiles = 2000;
/**
 * The most content that one request asks for. Agent and server each need about ten times a reply's size in memory, and
 * all nodes ask at once.
 */
export const maxRequestedBytes = 8 * 2 ** 20;
export const maxReportedPaths = 10;
export const maxReportedLength = 300;

const readEntry = objectParser(() => ({
  /** Relative to the root, one character per byte. */
  path: refined(text, (path) => path.split('/').every((name) => !['', '.', '..'].includes(name)), 'not a plain path'),
  kind: z.enum(['file', 'symlink', 'directory']),
  mode: integerIn(0, 0o7777),
  uid: integer,
  gid: integer,
  /** A file's length in bytes, and 0 for the other kinds. */
  size: integer,
  /** A file's `contentDigest`, a symlink's target, or nothing for a directory. */
  content: text,
}));
export type OverlayEntry = ReturnType<typeof readEntry>;

const digest = () => textMatching(/^[0-9a-f]{64}$/);

export const readListing = objectParser(() => ({
  /** The version of the image that the node runs. */
  version: text,
  /** Changes whenever the entries do. */
  digest: digest(),
  /** Sorted by path, except in the file at `listingPath`. */
  entries: anyList(readEntry.schema),
  /** If present, the listing says nothing about the paths that begin otherwise. */
  only: optional(anyList(text)),
}));
export type OverlayListing = ReturnType<typeof readListing>;

/** The difference between a listing and the one that the request has named as `known`. */
const readChanges = objectParser(() => ({
  /** The digest of that earlier listing. */
  since: digest(),
  /** The new listing, with only the entries that are new or have changed. */
  listing: readListing.schema,
  /** The paths whose earlier entries no longer hold. */
  removed: anyList(text),
}));
export type ListingChanges = ReturnType<typeof readChanges>;

const reportedPaths = () => listOf(maxReportedPaths, textUpTo(maxReportedLength));

export const readOverlayRequest = objectParser(() => ({
  version: textMatching(/^[\w.-]{1,100}\/[0-9a-f]{12}$/),
  /** The digest of the last listing that the node has followed. */
  digest: digest(),
  /** The digest of a listing that the node has whole, so that the changes since then suffice. */
  known: optional(digest()),
  /** Asks for the contents of these entries of that listing, by index. */
  files: optional(listOf(maxRequestedFiles, integer)),
  /** The text that `farm status` shows for the node. */
  notes: object({
    /** Files that the node has changed, and that therefore miss a change. */
    kept: reportedPaths(),
    /** Files of accounts and keys that the node had changed, and that were replaced nevertheless. */
    replaced: reportedPaths(),
    /** Files that miss a change because they are larger than `maxRequestedBytes`. */
    large: optional(reportedPaths()),
    failure: optional(textUpTo(maxReportedLength)),
  }),
}));
export type OverlayRequest = ReturnType<typeof readOverlayRequest>;

/** A reply has the listing or its changes if that differs from the request's, and else the requested files, in base64. */
export const readOverlayReply = objectParser(() => ({
  listing: optional(readListing.schema),
  changes: optional(readChanges.schema),
  files: optional(anyList(anyText)),
}));
export type OverlayReply = ReturnType<typeof readOverlayReply>;

/** Returns the whole listing that a reply brings, if any. Throws if its changes are not those since `known`. */
export function updatedListing(
  known: OverlayListing | undefined,
  { listing, changes }: OverlayReply,
): OverlayListing | undefined {
  if (changes === undefined) return listing;
  if (changes.since !== known?.digest) throw new Error('the reply has the changes of another listing');
  const outdated = new Set([...changes.removed, ...changes.listing.entries.map(({ path }) => path)]);
  const entries = [...known.entries.filter(({ path }) => !outdated.has(path)), ...changes.listing.entries];
  return { ...changes.listing, entries: entries.sort(byPath) };
}

/** The order of a listing. */
export function byPath(one: { readonly path: string }, other: { readonly path: string }): number {
  return one.path < other.path ? -1 : 1;
}

export function contentDigest(bytes: Buffer | string): string {
  return hash('sha256', bytes);
}

const nonceBytes = 12;
const tagBytes = 16;

/** Returns `message` encrypted, in base64. For a reply, `request` is the text of the request. */
export function encryptMessage(nodeKey: Buffer, message: OverlayRequest | OverlayReply, request = ''): string {
  const nonce = randomBytes(nonceBytes);
  const cipher = createCipheriv('aes-256-gcm', overlayKey(nodeKey), nonce).setAAD(Buffer.from(request));
  const data = Buffer.concat([cipher.update(JSON.stringify(message)), cipher.final()]);
  return Buffer.concat([nonce, cipher.getAuthTag(), data]).toString('base64');
}

/** Returns the JSON of a message, or undefined if it was not made with this key and for this request. */
export function decryptMessage(nodeKey: Buffer, encrypted: string, request = ''): string | undefined {
  const bytes = Buffer.from(encrypted, 'base64');
  if (bytes.length < nonceBytes + tagBytes) return undefined;
  const decipher = createDecipheriv('aes-256-gcm', overlayKey(nodeKey), bytes.subarray(0, nonceBytes));
  decipher.setAAD(Buffer.from(request)).setAuthTag(bytes.subarray(nonceBytes, nonceBytes + tagBytes));
  const data = decipher.update(bytes.subarray(nonceBytes + tagBytes));
  try {
    return Buffer.concat([data, decipher.final()]).toString();
  } catch {
    return undefined; // `final` fails only for a wrong tag
  }
}

/** The files that decide who may log in. They follow the farm even where the node has changed them. */
const accountPaths = [
  'etc/userdb/',
  'etc/farm/users',
  'etc/farm/must-change-password',
  'etc/ssh/authorized_keys.d/',
  'etc/ssh/farm_authorized_keys',
  'etc/ssh/shosts.equiv',
  // Farm changes this one only where sshd does not read the file of `ssh_keys`.
  'root/.ssh/authorized_keys',
];

export function isAccountPath(path: string): boolean {
  return accountPaths.some((prefix) => path.startsWith(prefix));
}

/**
 * The paths that a node still follows once its version of the image is deleted, since others may depend on that version,
 * and while its overlays are too large.
 */
export const imageIndependentPaths: readonly string[] = [
  ...accountPaths,
  'etc/userdb',
  'etc/ssh/authorized_keys.d',
  'etc/ssh/ssh_known_hosts',
  'etc/farm/always-on',
  'etc/farm/key',
  'etc/hosts',
  'etc/openmosix.map',
  'root/.ssh',
];
