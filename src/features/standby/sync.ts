// The server's side of a standby: backs the farm up to it over SFTP, and has it restore that backup.

import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import type { Clock } from '../../base/clock.ts';
import { FarmError } from '../../base/errors.ts';
import { refuseUnmounted } from '../../base/files/mounts.ts';
import { makeOwnedDirectory } from '../../base/files/owner.ts';
import { readJson } from '../../base/json/read.ts';
import { ProgramError, run } from '../../base/processes.ts';
import { quoted } from '../../base/shell.ts';
import { backupDirectory, standbySyncLock } from '../../config/directory.ts';
import { takeLock } from '../../config/edit/config-lock.ts';
import { type Farm, nfsdPaths } from '../../config/farm.ts';
import { serverAddresses } from '../../host/server-addresses.ts';
import type { OnProgress } from '../../image/progress.ts';
import { type BackupReport, backUp } from '../backup/back-up.ts';
import { type Reply, type Request, replySchema } from './messages.ts';
import {
  passwordFile,
  refuseIfSuperseded,
  standbyFile,
  supersededError,
  supersededFile,
  syncsFile,
  termFile,
  writePrivateFile,
} from './records.ts';
import { nfsdConflict } from './settings.ts';
import { readPassword, repositoryPath, StandbyStore } from './store.ts';

export interface SyncOptions {
  readonly farm: Farm;
  /** The version of this program. */
  readonly version: string;
  readonly clock: Clock;
  readonly onProgress: OnProgress;
  readonly signal: AbortSignal;
}

/** A directory on another machine. */
export interface Place {
  readonly host: string;
  readonly directory: string;
}

const firstTerm = 1;
const sshOptions = ['BatchMode=yes', 'ConnectTimeout=15', 'ServerAliveInterval=15'].flatMap((option) => ['-o', option]);

/** Makes a machine the standby, still without a copy. Returns notes for the administrator. */
export async function prepareStandby(options: SyncOptions, place: Place): Promise<readonly string[]> {
  const { directory } = options.farm;
  // The field belongs to the feature ha, without which this one must compile too.
  if (Reflect.get(options.farm, 'ha') !== undefined)
    throw new FarmError(
      'standby.ha',
      'a farm with `ha` cannot have a standby, because Pacemaker decides which machine serves',
      'to keep a third copy, use: farm backup',
    );
  if (nfsdPaths(options.farm).length > 0)
    throw new FarmError('standby.nfsd', nfsdConflict, 'remove `nfsd` from farm.yaml, or use: farm backup');
  refuseUnmounted(passwordFile(directory), directory);
  if (readPassword(passwordFile(directory)) === undefined)
    writePrivateFile(passwordFile(directory), randomBytes(32).toString('hex'));
  const { addresses, notes } = await ask(options, place, { step: 'prepare', ageMs: 0 });
  standbyFile(directory).write({ ...place, addresses });
  if (termFile(directory).read() === undefined) termFile(directory).write({ number: firstTerm });
  return notes;
}

/** Updates the standby's copy. Throws `FarmError` `standby.*` and `backup.*`. */
export async function syncStandby(options: SyncOptions): Promise<BackupReport> {
  const { directory } = options.farm;
  const standby = standbyFile(directory).read();
  if (standby?.host === undefined)
    throw new FarmError('standby.none', 'this farm has no standby', 'make one: farm standby init HOST');
  makeOwnedDirectory(backupDirectory(directory), 0o700);
  using lock = takeLock(standbySyncLock(directory));
  if (lock.holder !== undefined)
    throw new FarmError('standby.busy', `${lock.holder.name} is updating the standby`, lock.holder.hint);
  return await syncTo(options, { host: standby.host, directory: standby.directory });
}

async function syncTo(options: SyncOptions, place: Place): Promise<BackupReport> {
  const { farm, clock, onProgress } = options;
  const { directory } = farm;
  await ask(options, place, { step: 'check', ageMs: 0 });
  const copyTime = clock.now();
  const began = performance.now();
  const repository = {
    location: `sftp:${place.host}:${repositoryPath(place.directory)}`,
    passwordFile: passwordFile(directory),
    cache: join(backupDirectory(directory), 'cache'),
  };
  const report = await backUp({ ...options, repository, init: true, forgetDisks: false, isForStandby: true });
  const missing = [...report.unmounted, ...report.unread];
  if (missing.length > 0) {
    const message = `the standby keeps its last copy, since a new one would lack:\n  ${missing.slice(0, 20).join('\n  ')}`;
    throw new FarmError('standby.incomplete', message, 'run it as root, and mount all disks of the farm');
  }
  syncsFile(directory).write({ count: (syncsFile(directory).read()?.count ?? 0) + 1 });
  onProgress(`restore on ${place.host}`);
  const update = { step: 'update', backup: report.id, ageMs: performance.now() - began } as const;
  const { addresses, version } = await ask(options, place, update);
  const otherVersion = version === options.version ? undefined : version;
  // `farm standby forget` or `init` may have run meanwhile.
  if (standbyFile(directory).read()?.host === place.host)
    standbyFile(directory).write({ ...place, addresses, otherVersion, copyTime });
  new StandbyStore(directory).removeCopies();
  return report;
}

/** If farm itself has refused there, its last line says what to do. */
function remoteError(host: string, error: ProgramError): FarmError {
  const lines = [...error.stderr];
  const isRefusal = error.exitStatus === 2 && lines.slice(0, -1).some((line) => line.startsWith('farm: '));
  const hint = isRefusal
    ? `${host} says: ${lines.pop()?.trim()}`
    : `${host} needs farm and restic, and must let root in without a prompt: ssh ${host} farm --version`;
  return new FarmError('standby.remote', `${host}: ${lines.join('\n  ')}`, hint, error);
}

async function ask(
  { farm, signal }: SyncOptions,
  { host, directory }: Place,
  step: Pick<Request, 'step' | 'backup' | 'ageMs'>,
): Promise<Extract<Reply, { role: 'standby' }>> {
  refuseIfSuperseded(farm.directory);
  const input = JSON.stringify({
    ...step,
    password: readPassword(passwordFile(farm.directory)),
    term: termFile(farm.directory).read()?.number ?? firstTerm,
    syncs: syncsFile(farm.directory).read()?.count ?? 0,
    addresses: serverAddresses(farm),
  });
  const command = `farm -C ${quoted(directory)} standby receive`;
  const output = await run('ssh', [...sshOptions, '--', host, command], { input, signal }).catch((error: unknown) => {
    if (!(error instanceof ProgramError)) throw error;
    throw remoteError(host, error);
  });
  // A login script may print lines of its own.
  const last = output.toString().trim().split('\n').at(-1) ?? '';
  const reply = readJson(last, (value) => replySchema.safeParse(value).data);
  if (reply === undefined)
    throw new FarmError(
      'standby.remote',
      `${host} gave an answer that this version of farm does not understand`,
      'install the same version of farm on both servers',
    );
  if (reply.role === 'standby') return reply;
  supersededFile(farm.directory).write({ term: reply.term });
  throw supersededError();
}
