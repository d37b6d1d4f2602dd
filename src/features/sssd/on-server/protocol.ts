// Encodes what SSSD's own modules for NSS and PAM send to its sockets, and decodes the replies. Pure. It follows
// src/sss_client/sss_cli.h of SSSD. Those modules know only the sockets of the system's SSSD, which farm does not use.
import { WireError } from '../../../base/errors.ts';

/** The version of the protocol at each socket. */
export const versions = { nss: 1, pam: 3 } as const;
export type Responder = keyof typeof versions;

export const commands = {
  getVersion: 0x01,
  userByName: 0x11,
  userById: 0x12,
  groupByName: 0x21,
  groupById: 0x22,
  groupsOfUser: 0x26,
  authenticate: 0xf1,
  checkAccount: 0xf3,
  changePassword: 0xf6,
} as const;

/** The results of Linux-PAM's _pam_types.h that farm tells apart. */
export const pamResults = {
  success: 0,
  denied: 6,
  wrongPassword: 7,
  unknownUser: 10,
  tooManyTries: 11,
  needsNewPassword: 12,
  accountExpired: 13,
  badCredentials: 17,
  badNewPassword: 20,
  passwordExpired: 27,
} as const;

/** A packet begins with its length, its command, an errno and a spare word. */
export const headerBytes = 16;

const pamMarks = { start: 0x4d_41_50_49, end: 0x49_50_41_4d } as const;
const pamItems = { user: 1, service: 2, host: 5, password: 6, newPassword: 7, pid: 9 } as const;
const passwordToken = 1;
/** The type of a message for the user, and its subtype that explains a refused new password. */
const userInfo = { type: 6, changeError: 5 } as const;

export interface PasswdEntry {
  readonly name: string;
  readonly uid: number;
  readonly gid: number;
  readonly gecos: string;
  readonly home: string;
  readonly shell: string;
}

export interface PamRequest {
  readonly user: string;
  /** The PAM service, by which access rules tell a login at the PC from one over the network. */
  readonly service: string;
  readonly host: string;
  readonly password?: Buffer;
  readonly newPassword?: Buffer;
}

export interface PamReply {
  readonly result: number;
  /** The directory's reason for refusing a new password. */
  readonly reason: string | undefined;
}

/** The protocol has the machine's byte order. */
export function words(...values: readonly number[]): Buffer {
  return Buffer.from(Uint32Array.from(values).buffer);
}

export function wordAt(data: Buffer, offset: number): number {
  if (offset + 4 > data.length) throw new WireError('short', offset, 'its reply is too short');
  return new Uint32Array(Uint8Array.from(data.subarray(offset, offset + 4)).buffer)[0] ?? 0;
}

export function terminated(text: string | Buffer): Buffer {
  return Buffer.concat([Buffer.from(text), Buffer.alloc(1)]);
}

export function packet(command: number, body: Buffer): Buffer {
  return Buffer.concat([words(headerBytes + body.length, command, 0, 0), body]);
}

export function encodePam({ user, service, host, password, newPassword }: PamRequest, pid: number): Buffer {
  const item = (type: number, data: Buffer) => Buffer.concat([words(type, data.length), data]);
  const token = (type: number, secret: Buffer | undefined) =>
    secret === undefined ? [] : [item(type, Buffer.concat([words(passwordToken), terminated(secret)]))];
  return Buffer.concat([
    words(pamMarks.start),
    item(pamItems.user, terminated(user)),
    item(pamItems.service, terminated(service)),
    item(pamItems.host, terminated(host)),
    item(pamItems.pid, words(pid)),
    ...token(pamItems.password, password),
    ...token(pamItems.newPassword, newPassword),
    words(pamMarks.end),
  ]);
}

export function decodePam(body: Buffer): PamReply {
  let reason: string | undefined;
  for (let left = wordAt(body, 4), at = 8; left > 0; left--) {
    const end = at + 8 + wordAt(body, at + 4);
    if (wordAt(body, at) === userInfo.type && wordAt(body, at + 8) === userInfo.changeError)
      reason = body.toString('utf8', at + 16, end).replace(/\0.*/s, '');
    at = end;
  }
  return { result: wordAt(body, 0), reason };
}

/** A reply of NSS begins with the number of entries, and a spare word. An entry has two numbers, and then texts. */
function firstEntry(body: Buffer) {
  if (wordAt(body, 0) === 0) return undefined;
  return { first: wordAt(body, 8), second: wordAt(body, 12), texts: body.toString('utf8', 16).split('\0', 5) };
}

export function decodeUser(body: Buffer): PasswdEntry | undefined {
  const entry = firstEntry(body);
  if (entry === undefined) return undefined;
  const [name = '', , gecos = '', home = '', shell = ''] = entry.texts;
  return { name, uid: entry.first, gid: entry.second, gecos, home, shell };
}

export function decodeGroup(body: Buffer): { readonly name: string; readonly gid: number } | undefined {
  const entry = firstEntry(body);
  return entry && { name: entry.texts[0] ?? '', gid: entry.first };
}

export function decodeGids(body: Buffer): readonly number[] {
  return Array.from({ length: Math.min(wordAt(body, 0), body.length) }, (_, index) => wordAt(body, 8 + 4 * index));
}
