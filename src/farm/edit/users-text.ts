// Adds and removes users in the text of farm.yaml, and sets their passwords. Everything else stays as it is.
import { Scalar } from 'yaml';
import { FarmError } from '../../base/errors.ts';
import { didYouMean } from '../../base/validation-errors.ts';
import type { AccountStatus } from '../config/account-status.ts';
import { editEntries, entrySpans, insertEntries, keyOf, rewriteEntry } from './map-text.ts';
import { yamlScalarText } from './nodes-text.ts';

/** A new user's farm.yaml entry. Undefined fields use the default. */
export interface UserEntry extends AccountStatus {
  readonly name: string;
  readonly uid: number;
  readonly group: string | undefined;
  readonly fullName: string | undefined;
  readonly home: string | undefined;
  readonly shell: string | undefined;
  readonly groups: readonly string[];
  readonly sshKeys: readonly string[];
  /** The password's hash. */
  readonly password: string | undefined;
}

/** Appends `users`, one per line, to a valid farm.yaml. */
export function insertUsers(text: string, users: readonly UserEntry[]): string {
  return users.length === 0 ? text : insertEntries(text, 'users', users.map(entryText));
}

function entryText({
  name,
  uid,
  group,
  fullName,
  home,
  shell,
  groups,
  sshKeys,
  password,
  locked,
  expires,
}: UserEntry): string {
  const fields = [
    `uid: ${uid}`,
    ...(locked === true ? ['locked: true'] : []),
    ...(expires === undefined ? [] : [`expires: ${JSON.stringify(expires)}`]),
    ...(group === undefined ? [] : [`group: ${yamlScalarText(group)}`]),
    ...(fullName === undefined ? [] : [`full_name: ${JSON.stringify(fullName)}`]),
    ...(home === undefined ? [] : [`home: ${home}`]),
    ...(shell === undefined ? [] : [`shell: ${shell}`]),
    ...(groups.length === 0 ? [] : [`groups: [${groups.map(yamlScalarText).join(', ')}]`]),
    ...(sshKeys.length === 0 ? [] : [`ssh_keys: [${sshKeys.map((key) => JSON.stringify(key)).join(', ')}]`]),
    ...(password === undefined ? [] : [`password: ${JSON.stringify(password)}`]),
  ];
  return `${yamlScalarText(name)}: { ${fields.join(', ')} }`;
}

/** Sets password hashes; undefined removes one. Throws `users.missing`, `users.flow`. */
export function setPasswords(text: string, hashes: ReadonlyMap<string, string | undefined>): string {
  return edited(text, [...hashes.keys()], (block, name) =>
    rewriteEntry(block, (document) => {
      const path = [keyOf(document) ?? name, 'password'];
      const hash = hashes.get(name);
      if (hash === undefined) document.deleteIn(path);
      // Setting a plain value preserves existing quotes and comment.
      else
        document.setIn(
          path,
          document.hasIn(path) ? hash : Object.assign(new Scalar(hash), { type: Scalar.QUOTE_DOUBLE }),
        );
    }),
  );
}

/** Returns `text` with `locked` or `expires` set for these users. Throws `users.missing`, `users.flow`. */
export function setStatuses(text: string, statuses: ReadonlyMap<string, AccountStatus>): string {
  if (statuses.size === 0) return text;
  return edited(text, [...statuses.keys()], (block, name) =>
    rewriteEntry(block, (document) => {
      for (const [key, value] of Object.entries(statuses.get(name) ?? {}))
        document.setIn([keyOf(document) ?? name, key], value);
    }),
  );
}

/** Removes these users from `text`, preserving full-line comments. Throws `users.missing`, `users.flow`. */
export function removeUsers(text: string, names: readonly string[]): string {
  return edited(text, [...new Set(names)], () => undefined);
}

function edited(
  text: string,
  names: readonly string[],
  edit: (block: string, name: string) => string | undefined,
): string {
  const places = entrySpans(text, 'users');
  if (places === undefined) {
    throw new FarmError(
      'users.flow',
      'the users of farm.yaml are written in braces, all in one value',
      'write them in lines of their own: users:, and below it ann: { ... }',
    );
  }
  const missing = names.filter((name) => !places.has(name));
  if (missing.length > 0) {
    const lines = missing.map(
      (name) => `farm.yaml has no user ${name.replace(/[\p{Cc}\p{Cf}]/gu, '?')}${didYouMean(name, [...places.keys()])}`,
    );
    throw new FarmError(
      'users.missing',
      lines.join('\n'),
      'nothing was changed; farm user list shows all, and users of this server are changed on it',
    );
  }
  const wanted = new Set(names);
  const found = [...places].filter(([name]) => wanted.has(name)).map(([name, place]) => ({ name, ...place }));
  return editEntries(text, found, edit);
}
