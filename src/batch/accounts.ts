// Makes the people of `users` known to slurmctld and to the server, by the numbers that they have on nodes: nss-systemd(8).
import { readFileSync } from 'node:fs';
import type { Group, UserAccount } from '../farm/config/accounts.ts';
import type { Farm } from '../farm/config/farm.ts';
import { keepFiles } from './kept-files.ts';
import type { Files } from './slurm-conf.ts';

/** The server's directory for accounts that end with its next boot. */
const serverRecords = '/run/userdb';

interface Accounts {
  readonly name: string;
  readonly users: readonly Pick<UserAccount, 'name' | 'uid' | 'gid' | 'home' | 'groups'>[];
  readonly groups: readonly Group[];
}

/** Slurm's commands refuse to run where its user is unknown. Debian and Ubuntu keep this number for it (base-passwd). */
const slurmUser = { name: 'slurm', uid: 64_030, gid: 64_030, home: '/nonexistent', groups: [] } as const;

/** Returns the text by which a farm knows its own records among others. */
function service({ name }: Pick<Farm, 'name'>): string {
  return `farm.${name}`;
}

/** Returns the records of users and groups. Nobody can log in with one: an account on nodes is no account on the server. */
function records(farm: Accounts): Files {
  const text = (record: object): string => `${JSON.stringify({ ...record, service: service(farm) })}\n`;
  const twice = (name: string, id: number, kind: string, record: object) => [name, id].map((key) => [`${key}.${kind}`, text(record)] as const);
  return new Map([
    ...farm.users.flatMap(({ name, uid, gid, home }) =>
      twice(name, uid, 'user', { userName: name, uid, gid, homeDirectory: home, shell: '/usr/sbin/nologin', locked: true }),
    ),
    ...farm.groups.flatMap(({ name, gid }) => twice(name, gid, 'group', { groupName: name, gid })),
  ]);
}

/** Writes the accounts of slurmctld, with the memberships by which a partition can be kept for a group. Returns true if they have changed. */
export function keepControllerAccounts(directory: string, farm: Accounts): boolean {
  const memberships = farm.users.flatMap(({ name, groups }) => groups.map((group) => [`${name}:${group}.membership`, '{}\n'] as const));
  return keepFiles(directory, new Map([...records(farm), ...memberships]));
}

/** Tells the server the accounts whose names and numbers it has not given away itself, and takes back those that the farm has no more. */
export function keepServerAccounts(farm: Accounts): void {
  const [passwd, group] = [serverEntries('passwd'), serverEntries('group')];
  const users = [slurmUser, ...farm.users].filter(({ name, uid }) => !passwd.some((own) => own.name === name || own.id === uid));
  const groups = farm.groups.filter(({ name, gid }) => !group.some((own) => own.name === name || own.id === gid));
  keepFiles(serverRecords, records({ name: farm.name, users, groups }), isRecordOf(farm));
}

export function removeServerAccounts(farm: Pick<Farm, 'name'>): void {
  keepFiles(serverRecords, new Map(), isRecordOf(farm));
}

function isRecordOf(farm: Pick<Farm, 'name'>): (text: string) => boolean {
  return (text) => text.includes(`"service":"${service(farm)}"`);
}

/** Returns a sentence for each user of the farm whose name or number is another person's on the server. */
export function accountClashes({ users }: Pick<Farm, 'users'>, passwd = serverEntries('passwd')): readonly string[] {
  return users.flatMap(({ name, uid }) => {
    const other = passwd.find((own) => (own.name === name) !== (own.id === uid));
    return other === undefined ? [] : [`${name} has uid ${uid} on nodes, but the server has ${other.name} with uid ${other.id}`];
  });
}

function serverEntries(file: 'passwd' | 'group'): readonly { readonly name: string; readonly id: number }[] {
  const lines = readFileSync(`/etc/${file}`, 'utf8').split('\n');
  return lines.map((line) => line.split(':')).flatMap(([name = '', , id]) => (id === undefined ? [] : [{ name, id: Number(id) }]));
}
