// Reads users from LDIF (RFC 2849) with RFC 2307 and RFC 2798 attributes.
// This reader reports each damaged line and goes on, so that one run names all that a user must correct.

import { FarmError } from '../../../base/errors.ts';
import { withPlainSpaces } from '../../../base/files/plain-spacing.ts';
import { type AccountStatus, dayMs, shadowStatus } from '../../../config/users/account-status.ts';
import type { Person, Secret, UserProblem } from '../../../users/person.ts';
import { splitName } from '../import/login-names.ts';
import type { UserList } from './people.ts';
import { filled, hashSecret, isSystemId, listedSecret } from './people.ts';

interface Entry {
  readonly place: string;
  /** Keyed by lowercase attribute name. */
  readonly values: Map<string, string[]>;
}

/** A file with more damaged lines than this is no LDIF, and is not read further. */
const maxDamagedLines = 1000;

const personClass = /^(?:posixaccount|inetorgperson|organizationalperson|person|user)$/i;

export function readLdif(text: string, source: string): UserList {
  const notes: string[] = [];
  const people: Person[] = [];
  const { entries, damaged } = entriesOf(withPlainSpaces(text), source);
  let others = 0;
  // Skip `version: 1` and ldapsearch's trailer.
  for (const entry of entries.filter(({ values }) => values.has('dn'))) {
    if (isPerson(entry)) people.push(personOf(entry, notes));
    else others++;
  }
  return {
    people: [...people, ...damaged],
    notes: others === 0 ? notes : [`not imported: groups and other entries that are not users (${others})`, ...notes],
  };
}

function isPerson({ values }: Entry): boolean {
  const classes = values.get('objectclass') ?? [];
  if (classes.some((name) => /^computer$/i.test(name)) || isSystemId(values.get('uidnumber')?.[0] ?? '')) return false;
  if (values.get('changetype')?.some((type) => type !== 'add') === true) return false;
  return values.has('uid') || classes.some((name) => personClass.test(name));
}

function entriesOf(
  text: string,
  source: string,
): { readonly entries: readonly Entry[]; readonly damaged: readonly Person[] } {
  const entries: Entry[] = [];
  const damaged: Person[] = [];
  let entry: Entry | undefined;
  for (const { number, line } of unfolded(text)) {
    if (line === '') entry = undefined;
    if (line === '' || line === '-' || line.startsWith('#')) continue;
    const place = `${source}:${number}`;
    const [, name, mark, value = ''] = /^([\w.-]+)(?:;[\w;=-]+)?:([:<]?) *(.*)$/s.exec(line) ?? [];
    const problem = lineProblem(name, mark, value);
    if (problem !== undefined) damaged.push({ place, faults: [problem] });
    if (damaged.length > maxDamagedLines) throw noLdif(source, damaged[0]?.place);
    // `:<` is a URL reference, such as a photo, and is not fetched.
    if (name === undefined || problem !== undefined || mark === '<') continue;
    if (entry === undefined) {
      entry = { place, values: new Map() };
      entries.push(entry);
    }
    const values = entry.values.getOrInsert(name.toLowerCase(), []);
    values.push(mark === ':' ? Buffer.from(value, 'base64').toString() : value);
  }
  return { entries, damaged };
}

function noLdif(source: string, firstPlace = source): FarmError {
  const message = `${source} has more than ${maxDamagedLines} lines that are no LDIF; the first is ${firstPlace}`;
  return new FarmError('import.invalid', message, 'check that this is the right file; nothing was imported');
}

function lineProblem(name: string | undefined, mark: string | undefined, value: string): UserProblem | undefined {
  if (name === undefined)
    return {
      message: 'the line is not an attribute with a value',
      hint: 'write it as name: value, or begin it with a blank if it continues the line above',
    };
  return mark === ':' && !/^[A-Za-z0-9+/]*={0,2}\s*$/.test(value)
    ? { message: `the value of ${name} is not base64`, hint: 'write one colon before plain text' }
    : undefined;
}

/** Joins continuation lines, which start with a space. */
function unfolded(text: string): readonly { readonly number: number; readonly line: string }[] {
  const lines: { readonly number: number; line: string }[] = [];
  for (const [index, line] of text.split('\n').entries()) {
    const above = lines.at(-1);
    if (line.startsWith(' ') && above !== undefined && above.line !== '') above.line += line.slice(1);
    else lines.push({ number: index + 1, line: line.trim() === '' ? '' : line });
  }
  return lines;
}

function personOf({ place, values }: Entry, notes: string[]): Person {
  const first = (name: string): string | undefined => filled(values.get(name)?.[0]);
  const login = first('uid') ?? first('samaccountname')?.toLowerCase();
  const given = first('givenname');
  const family = first('sn');
  const fullName =
    first('displayname') ?? (given !== undefined && family !== undefined ? `${given} ${family}` : first('cn'));
  const who = `${place}: ${login ?? fullName ?? 'the entry'}`;
  const status = statusOf(first);
  return {
    place,
    login,
    fullName,
    parts: given !== undefined && family !== undefined ? { given, family } : splitName(fullName ?? ''),
    uid: first('uidnumber'),
    gid: first('gidnumber'),
    // Active Directory has a Windows share in homeDirectory.
    home: first('unixhomedirectory') ?? (values.has('samaccountname') ? undefined : first('homedirectory')),
    shell: first('loginshell'),
    sshKeys: values.get('sshpublickey')?.map((key) => key.trim()),
    secret: status.locked === true ? { kind: 'none' } : secretOf(who, first('userpassword'), notes),
    status,
  };
}

/** Returns an attribute's first value, by lowercase name. */
type Attributes = (name: string) => string | undefined;

/** Reads account lock and expiry attributes. */
function statusOf(first: Attributes): AccountStatus {
  const isDisabled =
    first('pwdaccountlockedtime') !== undefined ||
    ['nsaccountlock', 'logindisabled', 'ds-pwp-account-disabled'].some((name) => /^true$/i.test(first(name) ?? '')) ||
    /D/.test(first('sambaacctflags') ?? '') ||
    // Bit 2 of Active Directory's userAccountControl is ACCOUNTDISABLE.
    (Number(first('useraccountcontrol')) & 2) !== 0;
  if (isDisabled) return { locked: true };
  const password = first('userpassword') ?? '';
  // A plaintext password may start with `!`.
  const isHashed = /^(?:!*\{[\w.-]+\}|[!*]*\$\w+\$)/.test(password);
  return shadowStatus({
    hash: isHashed ? password.replace(/^\{crypt\}/i, '') : '',
    lastChange: first('shadowlastchange') ?? '',
    maxDays: first('shadowmax') ?? '',
    inactiveDays: first('shadowinactive') ?? '',
    expires: String(expiryDay(first)),
  });
}

/** Days from the Active Directory epoch (1601-01-01, counted in 100 ns units) to the Unix epoch. */
const windowsEpochDays = 134_774;

/** Returns the earliest expiry in days since 1970-01-01: Infinity if none, NaN if any is unparsable. */
function expiryDay(first: Attributes): number {
  const shadow = Number(first('shadowexpire') ?? -1);
  const windows = Number(first('accountexpires') ?? 0);
  const times = ['pwdendtime', 'krbprincipalexpiration'].flatMap((name) => first(name) ?? []);
  return Math.min(
    shadow < 0 ? Number.POSITIVE_INFINITY : shadow,
    windows === 0 ? Number.POSITIVE_INFINITY : Math.max(0, Math.round(windows / 10_000 / dayMs) - windowsEpochDays),
    ...times.map((time) => Math.max(0, Date.parse(time.replace(/^(\d{4})(\d\d)(\d\d).*/, '$1-$2-$3')) / dayMs)),
  );
}

function secretOf(who: string, password: string | undefined, notes: string[]): Secret | undefined {
  // As in shadow(5), `!` and `*` mean that the account has no password.
  return password !== undefined && /^[!*]+$/.test(password)
    ? hashSecret(password, who, notes)
    : listedSecret(password, who, notes);
}
