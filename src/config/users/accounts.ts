// Validates `users:` and `groups:` in farm.yaml. See src/users/README.md.

import * as z from 'zod';
import { beyondLimit } from '../../base/files/read-input.ts';
import { didYouMean, type ValidationIssue } from '../../base/validation-errors.ts';
import { firstId, isReservedId, lastId } from '../../cluster/user-ids.ts';
import { parseSize } from '../quantities.ts';
import { publicKeyProblem } from '../ssh-keys.ts';
import type { AccountStatus } from './account-status.ts';

/** The `users_from_server` setting: which server accounts are copied to nodes. */
export interface ServerUsers {
  /** Inclusive uid range. */
  readonly first: number;
  readonly last: number;
  readonly passwords: boolean;
  /** System groups whose membership is copied to nodes. */
  readonly groups: readonly string[];
  /** Accounts to exclude. */
  readonly except: readonly string[];
}

export interface Group {
  readonly name: string;
  readonly gid: number;
}

export interface UserAccount extends AccountStatus {
  readonly name: string;
  readonly uid: number;
  /** Primary group. */
  readonly gid: number;
  readonly fullName: string | undefined;
  readonly home: string;
  readonly shell: string;
  /** Supplementary groups, from the farm or the image. */
  readonly groups: readonly string[];
  readonly sshKeys: readonly string[];
  /** The password's hash, as in crypt(5); undefined if the user cannot log in with a password. */
  readonly password: string | undefined;
  /** The user must choose another password at the next login. Never set without a password. */
  readonly mustChangePassword?: true;
  /** Bytes per shared path, possibly infinite. Defaults to `user_quota`. */
  readonly quota?: number;
  /** The account is closed and has no home, but keeps its name and uid. Features set this, together with `locked`. */
  readonly hasLeft?: true;
  /** Mirrored by `users_from_server`. */
  readonly isFromServer?: true;
}

export const sshKeySchema = z.string().superRefine((line, context) => {
  const problem = publicKeyProblem(line);
  if (problem !== undefined) context.addIssue({ code: 'custom', message: `expected ${problem}` });
});

/** Names accepted by Debian's useradd(8), but lowercase only, since mail and other systems fold case. */
const accountName = /^[a-z_][a-z0-9_.-]{0,30}$/;
export const accountNameSchema = z
  .string()
  .regex(accountName, 'expected an account name: small letters, digits, `.`, `-` and `_`, at most 31, a letter first');

const idSchema = z
  .int()
  .min(firstId)
  .max(lastId)
  .refine((id) => !isReservedId(id), 'expected a number outside 60001 to 65535, which systemd uses itself');

export const pathSchema = z
  .string()
  .max(255)
  .regex(/^(\/[\w.@+-]+)+$/, 'expected a path such as /home/ann')
  .refine((path) => !/\/\.\.?(\/|$)/.test(path), 'expected a path without . and ..');

const quotaMessage = 'expected a size such as 500m or 2g, or none';
export const userQuotaSchema = z
  .union([z.string(), z.number()], { error: quotaMessage })
  .transform((value, context) => {
    const bytes = value === 'none' ? Number.POSITIVE_INFINITY : parseSize(value);
    if (bytes === undefined) context.addIssue({ code: 'custom', message: quotaMessage });
    return bytes ?? z.NEVER;
  });

export const daySchema = z.iso.date({ error: 'expected a day such as 2031-08-01' });

export const userSchema = z.strictObject({
  uid: idSchema,
  group: accountNameSchema.optional(),
  // The name is embedded in JSON and in colon-separated files.
  full_name: z
    .string()
    .regex(/^[^\p{Cc}:"\\]{1,128}$/u, 'expected a name without colons, quotes and backslashes, at most 128 characters')
    .optional(),
  home: pathSchema.optional(),
  shell: pathSchema.default('/bin/bash'),
  groups: z.array(accountNameSchema).default([]),
  ssh_keys: z.array(sshKeySchema).default([]),
  quota: userQuotaSchema.optional(),
  locked: z.boolean().default(false),
  expires: daySchema.refine((day) => day > '1970-01-01', 'expected a day after 1970-01-01').optional(),
  password: z
    .string()
    .regex(
      /^\$[0-9a-z]{1,8}\$[!-9;-~]{8,400}$/,
      'expected a hash, as `openssl passwd -6` and `mkpasswd` make it, not the password itself',
    )
    .optional(),
  must_change_password: z.boolean().optional(),
});
export const groupSchema = z.strictObject({ gid: idSchema });

/** The schema of a map of accounts, which may be empty: `users:` without a value. */
export function accountsSchema<Value extends z.ZodType>(values: Value) {
  return z
    .record(accountNameSchema, values)
    .nullish()
    .transform((map): Record<string, z.output<Value>> => map ?? {});
}
export const usersSchema = accountsSchema(userSchema);
export const groupsSchema = accountsSchema(groupSchema);

type UserTexts = z.output<typeof usersSchema>;
type GroupTexts = z.output<typeof groupsSchema>;

export interface Accounts {
  readonly users: readonly UserAccount[];
  /** The groups from farm.yaml, plus a private group (same name and id) for each user without `group`. */
  readonly groups: readonly Group[];
  readonly issues: readonly ValidationIssue[];
}

/** Builds users and groups, sorted by id. Duplicate names or ids are errors: file ownership would be ambiguous. */
export function accountsOf(userTexts: UserTexts, groupTexts: GroupTexts): Accounts {
  const errors: ValidationIssue[] = [];
  const groups = Object.entries(groupTexts).map(([name, { gid }]) => ({ name, gid, path: ['groups', name, 'gid'] }));
  const users: UserAccount[] = [];
  const uids = new Map<number, string>();
  for (const [name, text] of Object.entries(userTexts)) {
    const path = ['users', name];
    const other = uids.get(text.uid);
    if (other !== undefined)
      errors.push({ path: [...path, 'uid'], message: `uid ${text.uid} belongs to ${other} already` });
    uids.set(text.uid, name);
    const named =
      text.group === undefined ? undefined : Object.hasOwn(groupTexts, text.group) ? groupTexts[text.group] : undefined;
    if (text.group !== undefined && named === undefined) {
      errors.push({
        path: [...path, 'group'],
        message: `there is no group ${text.group} in \`groups\`${didYouMean(text.group, Object.keys(groupTexts))}`,
      });
    }
    if (text.group === undefined) groups.push({ name, gid: text.uid, path });
    users.push(accountOf(name, text, named?.gid ?? text.uid));
  }
  for (const key of ['name', 'gid'] as const) errors.push(...duplicateGroupErrors(groups, key));
  return {
    users: users.sort((a, b) => a.uid - b.uid),
    groups: groups.map(({ name, gid }) => ({ name, gid })).sort((a, b) => a.gid - b.gid),
    issues: errors,
  };
}

function accountOf(name: string, text: UserTexts[string], gid: number): UserAccount {
  return {
    name,
    uid: text.uid,
    gid,
    fullName: text.full_name,
    home: text.home ?? `/home/${name}`,
    shell: text.shell,
    groups: [...new Set(text.groups)],
    sshKeys: text.ssh_keys,
    password: text.password,
    ...(text.must_change_password === true && text.password !== undefined && { mustChangePassword: true }),
    ...(text.quota !== undefined && { quota: text.quota }),
    ...(text.locked && { locked: true }),
    ...(text.expires !== undefined && { expires: text.expires }),
  };
}

function duplicateGroupErrors(
  groups: readonly (Group & { readonly path: readonly string[] })[],
  key: 'name' | 'gid',
): readonly ValidationIssue[] {
  const holders = new Map<string | number, string>();
  return groups.flatMap(({ path, ...group }) => {
    const other = holders.get(group[key]);
    holders.set(group[key], group.name);
    if (other === undefined) return [];
    const own = path[0] === 'users' ? `, and ${group.name} has one of its own: name another with \`group\`` : '';
    return [
      {
        path,
        message: `${key === 'gid' ? `gid ${group.gid} belongs to group ${other} already` : `there is a group ${group.name}`}${own}`,
      },
    ];
  });
}

/** The most users of a farm, which is three times those of the largest one that was measured. */
export const maxUsers = 30_000;

/** Throws `file.too-large`. */
export function refuseManyUsers(count: number, file: string): void {
  if (count > maxUsers) throw beyondLimit(`${file} has more than ${maxUsers} users`);
}
