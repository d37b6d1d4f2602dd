// Records backup locations and the last result in state/backup, and checks them for `farm doctor`.

import { existsSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage, systemCode, unlessError, WireError } from '../../base/errors.ts';
import { chownToDirectoryOwner } from '../../base/files/owner.ts';
import { readState } from '../../base/files/read-input.ts';
import { readJson } from '../../base/json/read.ts';
import { integer, objectParser, text } from '../../base/json/schemas.ts';
import { shellWord } from '../../base/shell.ts';
import { allSharedDirectory, backupDirectory } from '../../config/directory.ts';
import type { Farm } from '../../config/farm.ts';
import type { Finding } from '../../doctor/finding.ts';
import type { DoctorCheck } from '../../feature.ts';
import { hasTimer } from '../../host/systemd/unit-install.ts';
import { privateTrees } from '../../roots/private-directories.ts';
import { choosePasswordHint, isPasswordKnown } from './password.ts';

/** `time` is in milliseconds since the epoch. */
const readLastBackup = objectParser(() => ({ id: text, time: integer, to: text }));
type LastBackup = ReturnType<typeof readLastBackup>;

/** The timer of `farm unit --backup` runs daily; warn after two missed backups. */
const maxBackupAgeMs = 2.5 * 86_400_000;

const check = 'backup';

type BackedUpFarm = Pick<Farm, 'directory' | 'backup'>;

function lastFile(directory: string): string {
  return join(backupDirectory(directory), 'last');
}

/** Marker file that exists while the latest backup is incomplete. */
function incompleteFile(directory: string): string {
  return join(backupDirectory(directory), 'incomplete');
}

/** Lists the repositories this farm has used, one per line. */
function placesFile(directory: string): string {
  return join(backupDirectory(directory), 'places');
}

function writeNote(directory: string, path: string, note: string): void {
  writeFileSync(`${path}.new`, note, { mode: 0o600, flush: true });
  chownToDirectoryOwner(`${path}.new`, backupDirectory(directory));
  renameSync(`${path}.new`, path);
}

/** Records a backup. Only a complete one counts as the last good backup. */
export function recordBackup(directory: string, last: LastBackup, isComplete: boolean): void {
  writeNote(directory, placesFile(directory), [...new Set([...usedRepositories(directory), last.to])].join('\n'));
  writeNote(directory, isComplete ? lastFile(directory) : incompleteFile(directory), JSON.stringify(last));
  if (isComplete) rmSync(incompleteFile(directory), { force: true });
}

/** Returns false where the farm has made backups, whose absence then means a missing disk. */
export function isNewPlace(directory: string, location: string): boolean {
  return !usedRepositories(directory).includes(location);
}

export function usedRepositories(directory: string): readonly string[] {
  const places = existsSync(placesFile(directory)) ? readState(placesFile(directory)).split('\n') : [];
  const last = lastBackup(directory);
  return last === undefined ? places : [...places, last.to];
}

function lastBackup(directory: string): LastBackup | undefined {
  return readRecord(lastFile(directory));
}

function readRecord(path: string): LastBackup | undefined {
  if (!existsSync(path)) return undefined;
  try {
    return readJson(readState(path), readLastBackup);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return undefined; // treat as missing: the next backup rewrites the file
  }
}

/** Returns the `farm doctor` findings for backups; none while the farm has no data to lose. */
export function backupFindings(farm: BackedUpFarm, now: number, unitsDirectory?: string): readonly Finding[] {
  return [...ageFindings(farm, now, unitsDirectory), ...passwordFindings(farm)];
}

function passwordFindings(farm: BackedUpFarm): readonly Finding[] {
  if (!existsSync(farm.backup.passwordFile) || isPasswordKnown(farm)) return [];
  const message = 'the only backup password is in the farm, and would be lost with it';
  return [{ check, state: 'warn', message, hint: choosePasswordHint }];
}

/** Returns the findings that need attention. An unreadable record is one of them, so the web UI stays usable. */
export function backupProblems(farm: BackedUpFarm, now: number): readonly Finding[] {
  try {
    return backupFindings(farm, now).filter(({ state }) => state !== 'ok');
  } catch (error) {
    if (systemCode(error) === undefined) throw error;
    const message = `the server cannot tell when the last backup was made: ${errorMessage(error)}`;
    return [{ check, state: 'warn', message, hint: `check the owner and mode of ${backupDirectory(farm.directory)}` }];
  }
}

function ageFindings(farm: BackedUpFarm, now: number, unitsDirectory: string | undefined): readonly Finding[] {
  const { directory } = farm;
  const last = lastBackup(directory);
  if (existsSync(incompleteFile(directory))) {
    // A user who may not read the record still learns that the backup is incomplete.
    const incomplete = unlessError(['EACCES'], () => readRecord(incompleteFile(directory)));
    return [
      {
        check,
        state: 'warn',
        message: 'the last backup lacks files that could not be read',
        hint: `to see those files, run as root: ${backupCommand(farm, incomplete)}`,
      },
    ];
  }
  if (last === undefined) {
    const isPrecious = existsSync(allSharedDirectory(directory)) || privateTrees(directory).length > 0;
    return isPrecious
      ? [
          {
            check,
            state: 'warn',
            message: "this farm has never been backed up, so the users' and nodes' files would be lost with this disk",
            hint: missingBackupHint(farm, undefined, hasTimer(directory, 'backup', unitsDirectory)),
          },
        ]
      : [];
  }
  const days = Math.floor((now - last.time) / 86_400_000);
  const message = `the last good backup was made on ${new Date(last.time).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
  if (now - last.time <= maxBackupAgeMs) return [{ check, state: 'ok', message }];
  return [
    {
      check,
      state: 'warn',
      message: `${message}, ${days} days ago`,
      hint: missingBackupHint(farm, last, hasTimer(directory, 'backup', unitsDirectory)),
    },
  ];
}

function missingBackupHint(farm: BackedUpFarm, last: LastBackup | undefined, isTimed: boolean): string {
  const command = backupCommand(farm, last);
  const install = 'run as root: farm unit --backup --install';
  if (farm.backup.to === undefined) {
    const setting = `run ${command}; to back up every day, write \`backup: { to: DIR }\` in farm.yaml`;
    return isTimed ? setting : `${setting}, and ${install}`;
  }
  if (!isTimed) return `run ${command}; to back up every day, ${install}`;
  return last === undefined ? `run ${command}` : `find the cause with journalctl -u farm-backup, then run: ${command}`;
}

/** Without a destination in farm.yaml, the command needs one: that of the `earlier` backup, if there is one. */
function backupCommand({ backup }: BackedUpFarm, earlier: LastBackup | undefined): string {
  return backup.to === undefined ? `farm backup --to ${shellWord(destinationOf(earlier) ?? 'DIR')}` : 'farm backup';
}

/** Returns only a directory or an SFTP location. restic's other locations may contain a password. */
function destinationOf(backup: LastBackup | undefined): string | undefined {
  return backup !== undefined && /^(?:local|sftp):/.test(backup.to) ? backup.to.replace(/^local:/, '') : undefined;
}

export const doctor: DoctorCheck = ({ farm }) => backupFindings(farm, Date.now());
