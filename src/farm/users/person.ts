// A person who is to become a user, as a list or a command line describes one.
import type { AccountStatus } from '../config/account-status.ts';
import type { PersonName } from './login-names.ts';
import { isPlaceholder, isUsableHash } from './passwords.ts';

/** The password that a person comes with. `none`: the account has no password, and is to get none. */
export type Secret = { readonly kind: 'hash'; readonly hash: string } | { readonly kind: 'plain'; readonly text: string } | { readonly kind: 'none' };

/** Something that keeps a person from becoming a user. */
export interface Fault {
  readonly says: string;
  readonly remedy: string;
}

/** The values are not checked yet; numbers are texts, as they were written. */
export interface Person {
  /** File and line, such as class.csv:3. */
  readonly place?: string | undefined;
  readonly login?: string | undefined;
  readonly fullName?: string | undefined;
  /** The name of which a login is made if there is none. */
  readonly parts?: PersonName | undefined;
  readonly uid?: string | undefined;
  readonly gid?: string | undefined;
  readonly home?: string | undefined;
  readonly shell?: string | undefined;
  readonly groups?: readonly string[] | undefined;
  readonly sshKeys?: readonly string[] | undefined;
  readonly secret?: Secret | undefined;
  readonly status?: AccountStatus | undefined;
  /** The faults that reading has found. */
  readonly faults?: readonly Fault[] | undefined;
}

export interface People {
  readonly people: readonly Person[];
  /** Sentences about parts of the list that are left out, and about choices that were made in reading it. */
  readonly notes: readonly string[];
}

/** Returns undefined for an empty field. */
export function filled(text: string | undefined): string | undefined {
  const trimmed = text?.trim();
  return trimmed === '' ? undefined : trimmed;
}

/** Returns true for the numbers of a system's own accounts, and those of systemd and `nobody`. */
export function isSystemId(text: string): boolean {
  const id = /^\d{1,10}$/.test(text) ? Number(text) : Number.NaN;
  return id < 1000 || (id > 60_000 && id < 65_536);
}

/** Reads a hash of crypt(5). Returns undefined, with a note, for one that nodes cannot use. `who` begins the note. */
export function hashSecret(hash: string, who: string, notes: string[]): Secret | undefined {
  if (isUsableHash(hash)) return { kind: 'hash', hash };
  if (/^[!*]/.test(hash)) {
    notes.push(`${who} has no password, and gets none`);
    return { kind: 'none' };
  }
  notes.push(`${who} cannot keep the password: nodes do not take its kind of hash`);
  return undefined;
}

/** Reads a field that has a password as it is, a hash of crypt(5), or `{SCHEME}hash` (RFC 2307 5.3). Returns undefined, with a note, for a placeholder. */
export function listedSecret(field: string | undefined, who: string, notes: string[]): Secret | undefined {
  if (field === undefined) return undefined;
  if (isPlaceholder(field)) {
    notes.push(`${who} has a placeholder instead of a password: it is not imported`);
    return undefined;
  }
  if (/^(?:\{[\w.-]+\}|!*\$\w+\$)/.test(field)) return hashSecret(field.replace(/^\{crypt\}/i, ''), who, notes);
  return { kind: 'plain', text: field };
}
