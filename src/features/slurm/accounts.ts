// Publishes the farm's users to slurmctld and the server with their node uids, through nss-systemd(8).
import { readFileSync } from 'node:fs';
import type { Farm } from '../../config/farm.ts';
import type { Group, UserAccount } from '../../config/users/accounts.ts';
import type { Files } from './sync-files.ts';
import { syncFiles } from './sync-files.ts';

/** Cleared at reboot. */
const serverRecords = '/run/userdb';

interface Accounts {
  readonly name: string;
  readonly users: readonly Pick<UserAccount, 'name' | 'uid' | 'gid' | 'home' | 'groups'>[];
  readonly groups: readonly Group[];
}

/**
 * Slurm's commands require this user. Debian and Ubuntu reserve the id (base-passwd), and other images get it from
 * templates/etc/farm/slurm-account.
 */
export const slurmUser = { name: 'slurm', uid: 64_030, gid: 64_030, home: '/nonexistent', groups: [] } as const;

/** Returns the tag that marks this farm's records. */
function service({ name }: Pick<Farm, 'name'>): string {
  return `farm.${name}`;
}

/** Returns userdb records. They are locked, since a node account must not grant a server login. */
function records(farm: Accounts): Files {
  const text = (record: object): string => `${JSON.stringify({ ...record, service: service(farm) })}\n`;
  const byNameAndId = (name: string, id: number, kind: string, record: object) =>
    [name, id].map((key) => [`${key}.${kind}`, text(record)] as const);
  return new Map([
    ...farm.users.flatMap(({ name, uid, gid, home }) =>
      byNameAndId(name, uid, 'user', {
        userName: name,
        uid,
        gid,
        homeDirectory: home,
        shell: '/usr/sbin/nologin',
        locked: true,
      }),
    ),
    ...farm.groups.flatMap(({ name, gid }) => byNameAndId(name, gid, 'group', { groupName: name, gid })),
  ]);
}

/** Writes slurmctld's accounts, with group memberships for restricted partitions. Returns true if they changed. */
export function syncControllerAccounts(directory: string, farm: Accounts): boolean {
  const memberships = farm.users.flatMap(({ name, groups }) =>
    groups.map((group) => [`${name}:${group}.membership`, '{}\n'] as const),
  );
  return syncFiles(directory, new Map([...records(farm), ...memberships]));
}

/** Publishes the accounts that do not clash with the server's own, and removes obsolete ones. */
export function syncServerAccounts(farm: Accounts): void {
  const passwd = serverEntries('passwd');
  const group = serverEntries('group');
  const users = [slurmUser, ...farm.users].filter(
    ({ name, uid }) => !passwd.some((own) => own.name === name || own.id === uid),
  );
  const groups = farm.groups.filter(({ name, gid }) => !group.some((own) => own.name === name || own.id === gid));
  syncFiles(serverRecords, records({ name: farm.name, users, groups }), isRecordOf(farm));
}

export function removeServerAccounts(farm: Pick<Farm, 'name'>): void {
  syncFiles(serverRecords, new Map(), isRecordOf(farm));
}

function isRecordOf(farm: Pick<Farm, 'name'>): (text: string) => boolean {
  return (text) => text.includes(`"service":"${service(farm)}"`);
}

/** Returns a message for each farm user whose name or uid clashes with a server account. */
export function accountClashes({ users }: Pick<Farm, 'users'>, passwd = serverEntries('passwd')): readonly string[] {
  return users.flatMap(({ name, uid }) => {
    const other = passwd.find((own) => (own.name === name) !== (own.id === uid));
    return other === undefined
      ? []
      : [`${name} has uid ${uid} on nodes, but the server has ${other.name} with uid ${other.id}`];
  });
}

function serverEntries(file: 'passwd' | 'group'): readonly { readonly name: string; readonly id: number }[] {
  const lines = readFileSync(`/etc/${file}`, 'utf8').split('\n');
  return lines
    .map((line) => line.split(':'))
    .flatMap(([name = '', , id]) => (id === undefined ? [] : [{ name, id: Number(id) }]));
}
