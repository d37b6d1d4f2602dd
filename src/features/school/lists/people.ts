// The result that the readers of all list formats return, and how they read a field.
import { firstId, isReservedId } from '../../../cluster/user-ids.ts';
import { isUsableHash } from '../../../users/passwords.ts';
import type { Person, Secret } from '../../../users/person.ts';
import type { SchoolRecord } from '../classes.ts';
import type { PersonName } from '../import/login-names.ts';
import type { Role } from './roles.ts';

declare module '../../../users/person.ts' {
  interface Person {
    /** Used to derive a missing login. */
    readonly parts?: PersonName | undefined;
    readonly school?: SchoolRecord | undefined;
    /** With a doubtful or unknown role, the person is listed as a pupil. */
    readonly role?: { readonly kind: Role; readonly text: string } | undefined;
    /** From each of the person's lines whose class may have another name in the farm. */
    readonly classNames?: readonly ClassNames[] | undefined;
  }
}

/** The names that the class of a line may have in a farm. */
export interface ClassNames {
  /** The name for a new class. */
  readonly chosen: string;
  /** The name without grade or parent units. */
  readonly plain: string;
  /** The names that a list with more classes may have chosen. */
  readonly longer: readonly string[];
}

export const userListFormats = ['csv', 'passwd', 'ldif'] as const;
export type UserListFormat = (typeof userListFormats)[number];

export interface UserList {
  readonly people: readonly Person[];
  /** Messages about skipped parts and guesses made. */
  readonly notes: readonly string[];
}

/** Returns undefined for an empty field. */
export function filled(text: string | undefined): string | undefined {
  const trimmed = text?.trim();
  return trimmed === '' ? undefined : trimmed;
}

/** Returns true for ids reserved for system accounts, systemd and `nobody`. */
export function isSystemId(text: string): boolean {
  const id = /^\d{1,10}$/.test(text) ? Number(text) : Number.NaN;
  return id < firstId || isReservedId(id);
}

/** Parses a crypt(5) hash. If nodes cannot use it, adds a note prefixed with `who` and returns undefined. */
export function hashSecret(hash: string, who: string, notes: string[]): Secret | undefined {
  if (isUsableHash(hash)) return { kind: 'hash', hash };
  if (/^[!*]/.test(hash)) {
    notes.push(`${who} has no password, and gets none`);
    return { kind: 'none' };
  }
  notes.push(`${who} cannot keep the password: the nodes cannot check this kind of hash`);
  return undefined;
}

/**
 * Parses a plaintext password, crypt(5) hash or `{SCHEME}hash` (RFC 2307 5.3). A placeholder yields undefined and a
 * note.
 */
export function listedSecret(field: string | undefined, who: string, notes: string[]): Secret | undefined {
  if (field === undefined) return undefined;
  if (isPlaceholder(field)) {
    notes.push(`${who} has a placeholder instead of a password: it is not imported`);
    return undefined;
  }
  if (/^(?:\{[\w.-]+\}|!*\$\w+\$)/.test(field)) return hashSecret(field.replace(/^\{crypt\}/i, ''), who, notes);
  return { kind: 'plain', text: field };
}

/** Placeholders that exports write where they hide a password or have none. */
const placeholders: readonly RegExp[] = [
  /^[\s*＊∗•●○◦·∙▪■#?!._…–—x-]+$/i,
  /^[\s*<([{_-]*(?:hidden|redacted|masked|encrypted|hashed|unchanged|no change|not set|not shown|unknown|empty|none|null|nil|n\/a|n\.a\.|tbd)[\s*>)\]}_-]*$/i,
  // Moodle asks for a new password at the first login with this one. Nodes would keep it.
  /^change[ _-]?me[.!]?$/i,
  // The error values of spreadsheets, the NULL of database dumps, and what PowerShell exports for a password.
  /^(?:#(?:N\/A|NV|REF!|VALUE!|NAME\?|DIV\/0!|NUM!|NULL!|ERROR!)|\\N|System\.Security\.SecureString)$/,
];

/** Detects guessable placeholders such as `****`. */
function isPlaceholder(field: string): boolean {
  return placeholders.some((placeholder) => placeholder.test(field) || placeholder.test(field.normalize('NFKC')));
}
