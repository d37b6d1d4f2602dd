// farm backup: creates and lists backups of a running farm.

import { resolve } from 'node:path';
import { Command } from 'commander';
import { systemClock } from '../../../base/clock.ts';
import { FarmError } from '../../../base/errors.ts';
import { printable } from '../../../base/printable.ts';
import { openInterrupts } from '../../../cli/interrupts.ts';
import { farmDirectory } from '../../../cli/options.ts';
import { openProgress } from '../../../cli/progress.ts';
import { report } from '../../../cli/report.ts';
import { sizeText, table } from '../../../cli/text.ts';
import { promptPassword } from '../../../cli/users/password-choice.ts';
import { loadFarm } from '../../../config/config.ts';
import { backUp } from '../back-up.ts';
import { isNewPlace } from '../last-backup.ts';
import { choosePasswordHint, isPasswordKnown, preparePassword } from '../password.ts';
import { prune } from '../prune.ts';
import { backupsIn, repositoryOf, snapshots } from '../repository.ts';
import { timeText } from '../restore.ts';

const toOption = [
  '--to <place>',
  'backup location: a directory or sftp:USER@HOST:/DIR (default: `backup.to` in farm.yaml)',
] as const;

interface BackupOptions {
  readonly to?: string;
  readonly passwordFile?: string;
  readonly init?: boolean;
  readonly forgetDisks?: boolean;
}

export function backupCommand(): Command {
  const list = new Command('list')
    .description('list backups')
    .option(...toOption)
    .option('--json', 'output as JSON')
    .action(async (_options: unknown, command: Command) => showList(farmDirectory(command), command.optsWithGlobals()));
  return new Command('backup')
    .description(
      'create an encrypted, incremental backup of images, shared files, state and private trees while nodes run',
    )
    .option(...toOption)
    .option('--password-file <file>', 'set the password of the backups from this file, instead of being asked for it')
    .option('--init', 'reinitialize a location whose earlier backups are gone, e.g. a new disk')
    .option('--forget-disks', 'no longer expect disks that were mounted in the farm during earlier backups')
    .action(async (options: BackupOptions, command: Command) => makeBackup(farmDirectory(command), options))
    .addCommand(list);
}

async function makeBackup(
  directory: string,
  { to, passwordFile, init = false, forgetDisks = false }: BackupOptions,
): Promise<void> {
  const farm = loadFarm(directory);
  const repository = repositoryOf(farm, to);
  const interrupts = openInterrupts(
    new FarmError('backup.interrupted', 'interrupted', 'run it again: what was stored need not be stored again'),
  );
  const progress = openProgress(process.stdout);
  const { signal } = interrupts;
  try {
    const mayCreate = init || isNewPlace(farm.directory, repository.location);
    const ask = process.stdin.isTTY === true ? askPassword : undefined;
    await preparePassword({
      farm,
      repository,
      mayCreate,
      givenFile: passwordFile && resolve(passwordFile),
      ask,
      signal,
    });
    const made = await backUp({
      farm,
      repository,
      init,
      forgetDisks,
      clock: systemClock,
      onProgress: progress.show,
      signal,
    });
    progress.done(
      `backup ${made.id}: ${made.files} files, ${sizeText(made.totalBytes)}; the repository grew by ${sizeText(made.addedBytes)}`,
    );
    printPaths(
      'these files changed while they were read, so their copies may be inconsistent:',
      made.changed,
      progress.done,
    );
    for (const { path, target } of made.keptLinks)
      progress.done(printable(`${path} is stored as a symlink: ${target} is not in the backup`));
    for (const path of made.empty)
      progress.done(printable(`${path} is empty: if its files are on another disk, that disk is not mounted`));
    progress.show('remove old backups');
    const removed = await prune(repository, farm.name, farm.backup.keep, signal);
    if (removed > 0) progress.done(`${removed} old ${removed === 1 ? 'backup' : 'backups'} removed`);
    if (made.unmounted.length > 0) {
      const names = [...made.unmounted, ...made.unread.slice(0, maxShownPaths)].map(printable).join('\n  ');
      const hint =
        'mount the disk and run it again; if the disk is gone for good, remove it from /etc/fstab and add --forget-disks';
      throw new FarmError('backup.unmounted', `the backup lacks the files of:\n  ${names}`, hint);
    }
    if (made.unread.length > 0) {
      const names = made.unread.slice(0, maxShownPaths).map(printable).join('\n  ');
      throw new FarmError(
        'backup.unread',
        `${made.unread.length} files could not be read, and are not in the backup:\n  ${names}`,
        'run the backup as root; if you did, check the disk',
      );
    }
    if (!isPasswordKnown(farm))
      throw new FarmError(
        'backup.password',
        `the backup is stored, but its only password is in ${farm.backup.passwordFile}, and would be lost with the farm`,
        choosePasswordHint,
      );
  } finally {
    progress.close();
    interrupts.close();
  }
}

function askPassword(reason: string): Promise<string> {
  console.error(reason);
  return promptPassword('the backups', 'run it again, and type a password');
}

const maxShownPaths = 20;

export function printPaths(heading: string, paths: readonly string[], print: (line: string) => void): void {
  if (paths.length === 0) return;
  print(heading);
  for (const path of paths.slice(0, maxShownPaths)) print(`  ${printable(path)}`);
  if (paths.length > maxShownPaths) print(`  and ${paths.length - maxShownPaths} more`);
}

async function showList(directory: string, { to, json }: { to?: string; json?: boolean }): Promise<void> {
  const farm = loadFarm(directory);
  const backups = backupsIn(await snapshots(repositoryOf(farm, to), farm.name));
  const records = backups.map(({ id, time, isComplete }) => ({
    id,
    time: new Date(time).toISOString(),
    incomplete: isComplete ? undefined : true,
  }));
  report({ json }, records, () =>
    backups.length === 0
      ? 'There is no backup yet.\n'
      : table([
          ['ID', 'TIME (UTC)'],
          ...backups.map(({ id, time, isComplete }) => [
            id.slice(0, 8),
            `${timeText(time)}${isComplete ? '' : '  incomplete'}`,
          ]),
        ]),
  );
}
