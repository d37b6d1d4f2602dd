// Asks Pacemaker, Corosync, DRBD and the other server for their state, for `farm doctor`.

import { statSync } from 'node:fs';
import { hostname } from 'node:os';
import { join, relative } from 'node:path';
import { errorMessage, FarmError } from '../../base/errors.ts';
import { isWithin } from '../../base/files/paths.ts';
import { run } from '../../base/processes.ts';
import { quoted } from '../../base/shell.ts';
import { overlayDirectory, sharedDirectory, stateDirectory } from '../../config/directory.ts';
import type { Farm } from '../../config/farm.ts';
import { readServerAccounts } from '../../config/users/server-account-files.ts';
import { sharedEntries } from '../backup/back-up.ts';
import { drbdResource } from './cib.ts';
import type { HaSetting } from './settings.ts';

/** A program's output, or why it failed. */
export type Output = { readonly text: string } | { readonly error: string };

export interface HaFacts {
  /** `crm_mon --output-as=xml` */
  readonly status: Output;
  /** `cibadmin --query` */
  readonly cib: Output;
  /** `corosync-quorumtool -s` */
  readonly quorum: Output;
  /** `drbdadm cstate` and `dstate`, then `drbdsetup show`. Undefined on shared storage. */
  readonly drbd: Output | undefined;
  readonly peer: PeerFacts;
  /** Parts of the farm, relative to its directory, that would not move with it. */
  readonly elsewhere: readonly string[];
}

export type PeerFacts = { readonly name: string } & (
  | { readonly error: string }
  | {
      /** The least offset of its clock, given the time that the request took. */
      readonly skewMs: number;
      /** The differences between that server and this one. */
      readonly differences: readonly string[];
    }
);

const timeoutMs = 30_000;

async function output(program: string, ...args: readonly string[]): Promise<Output> {
  const signal = AbortSignal.timeout(timeoutMs);
  try {
    return { text: (await run(program, args, { signal })).toString() };
  } catch (error) {
    if (signal.aborted) return { error: `${program} does not answer` };
    if (!(error instanceof FarmError)) throw error;
    return { error: errorMessage(error).replace(/\s*\n\s*/g, ' ') };
  }
}

/** `program`: the paths by which the units start farm. */
export async function gatherHaFacts(farm: Farm, ha: HaSetting, program: readonly string[]): Promise<HaFacts> {
  const drbdState = /* sh */ 'drbdadm cstate "$0" && drbdadm dstate "$0" && drbdsetup show "$0" --show-defaults';
  const [status, cib, quorum, drbd, peer] = await Promise.all([
    output('crm_mon', '--output-as=xml'),
    output('cibadmin', '--query'),
    output('corosync-quorumtool', '-s'),
    ha.storage === 'drbd' ? output('sh', '-c', drbdState, drbdResource) : undefined,
    compareWithPeer(farm, ha, program),
  ]);
  return { status, cib, quorum, drbd, peer, elsewhere: partsElsewhere(farm) };
}

function partsElsewhere({ directory, profiles }: Farm): readonly string[] {
  const parts = [
    ...sharedEntries.map((name) => join(directory, name)),
    overlayDirectory(directory),
    stateDirectory(directory),
    join(stateDirectory(directory), 'private'),
    ...profiles.flatMap(({ shared }) => shared.map(({ path }) => sharedDirectory(directory, path))),
  ];
  const { dev } = statSync(directory);
  return [...new Set(parts)]
    .filter((path) => (statSync(path, { throwIfNoEntry: false })?.dev ?? dev) !== dev)
    .map((path) => relative(directory, path));
}

/** Returns shell commands, by what they describe, that print the same on both servers. */
function comparisons(farm: Farm, program: readonly string[]): ReadonlyMap<string, string> {
  const { directory, tls, backup, pageGroup, usersFromServer } = farm;
  const files = [
    '/etc/corosync/corosync.conf',
    '/etc/systemd/system/farm.service',
    '/etc/systemd/system/farm-link.service',
    `/etc/drbd.d/${drbdResource}.res`,
    ...(tls === undefined ? [] : [tls.certificate, tls.key]),
    backup.passwordFile,
  ].filter((path) => !isWithin(path, directory));
  const commands = new Map(files.map((path) => [path, `cat ${quoted(path)}`]));
  const [node = '', command = ''] = program;
  // Only a start shows whether the path leads to a Node.js that is new enough.
  const start = `${quoted(node)} ${quoted(command)} --version`;
  commands.set('the installation of farm', `${start}; cat ${quoted(join(command, '../../package.json'))}`);
  if (pageGroup !== undefined)
    commands.set(`the group ${pageGroup}`, `getent group ${quoted(pageGroup)} | cut -d: -f1`);
  // A user with another uid would own somebody else's files.
  const names = (readServerAccounts(farm)?.users ?? []).map(({ name }) => quoted(name)).join(' ');
  if (names !== '') commands.set("the users' ids", `getent passwd ${names} | cut -d: -f1,3,4`);
  if (names !== '' && usersFromServer?.passwords === true)
    commands.set("the users' passwords", `getent shadow ${names} | cut -d: -f1,2`);
  return commands;
}

async function compareWithPeer(farm: Farm, { servers }: HaSetting, program: readonly string[]): Promise<PeerFacts> {
  const name = servers.find((server) => server.name !== hostname())?.name ?? '';
  const commands = comparisons(farm, program);
  const digests = [...commands.values()].map((command) => `{ ${command}; } 2>/dev/null | sha256sum`).join('; ');
  const ssh = (command: string) => output('ssh', '-o', 'BatchMode=yes', '-o', 'ConnectTimeout=10', '--', name, command);
  const askedAt = Date.now();
  const clock = await ssh('date +%s%3N');
  const answeredAt = Date.now();
  if ('error' in clock) return { name, error: clock.error };
  const [here, there] = await Promise.all([output('sh', '-c', digests), ssh(digests)]);
  if ('error' in here) return { name, error: here.error };
  if ('error' in there) return { name, error: there.error };
  // A login script may print lines of its own.
  const lastLines = (text: string, count: number): readonly string[] => text.trim().split('\n').slice(-count);
  const time = Number(lastLines(clock.text, 1)[0]);
  const own = lastLines(here.text, commands.size);
  const other = lastLines(there.text, commands.size);
  return {
    name,
    skewMs: Math.max(0, askedAt - time, time - answeredAt),
    differences: [...commands.keys()].filter((_, index) => own[index] !== other[index]),
  };
}
