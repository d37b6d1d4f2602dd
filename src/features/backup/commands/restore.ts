// farm restore: restores a whole farm, a path or a node's private tree.
import { join, relative, resolve } from 'node:path';
import { Command, Option } from 'commander';
import { systemClock } from '../../../base/clock.ts';
import { FarmError } from '../../../base/errors.ts';
import { truePath, unmountedPoints } from '../../../base/files/mounts.ts';
import { isBelow } from '../../../base/files/paths.ts';
import { printable } from '../../../base/printable.ts';
import { shellWord } from '../../../base/shell.ts';
import { openInterrupts } from '../../../cli/interrupts.ts';
import { farmDirectory } from '../../../cli/options.ts';
import { openProgress } from '../../../cli/progress.ts';
import { assertNotRunning } from '../../../cli/running-nodes.ts';
import { promptPassword } from '../../../cli/users/password-choice.ts';
import { loadFarm } from '../../../config/config.ts';
import { hostLabelPattern } from '../../../config/farm.ts';
import { chooseBackup } from '../choose.ts';
import { leftOutOf } from '../left-out.ts';
import { withPasswordFile } from '../password.ts';
import { locationOf, repositoryOf, resolveLocation } from '../repository.ts';
import type { Repository } from '../restic.ts';
import {
  type RestoreSettings,
  restoreDestination,
  restoreFarm,
  restoreNode,
  restorePath,
  timeText,
} from '../restore.ts';
import { printPaths } from './backup.ts';

interface RestoreOptions {
  readonly from?: string;
  readonly to?: string;
  readonly at?: string;
  readonly node?: string;
  readonly farm?: string;
  readonly passwordFile?: string;
  readonly force?: boolean;
}

export class RestoreCommand extends Command {
  /** Other features adjust a restored farm here, before it is used. A step may return a note for the user. */
  readonly afterFarmRestore: ((destination: string) => string | undefined)[] = [];
}

export function restoreCommand(): Command {
  return new RestoreCommand('restore')
    .description("restore a path, a node's private tree or the whole farm from a backup")
    .argument(
      '[path]',
      'shared path as nodes see it (/home/ann) or path in the farm directory (overlays); without it or --node, restore the whole farm to --to',
    )
    .option(
      '--at <time>',
      'backup to use: 2026-12-20, "2026-12-20 14:30" (UTC) or an ID from farm backup list (default: the latest)',
    )
    .option('--to <dir>', 'destination (default for a path: its original location, which must not exist)')
    .addOption(
      new Option('--node <name>', "replace this node's private tree with the one in the backup").conflicts('to'),
    )
    .option('--force', 'with --node: restore even if the node is running; reboot it afterwards')
    .option('--from <place>', 'backup location: a directory or sftp:USER@HOST:/DIR (default: `backup.to` in farm.yaml)')
    .option('--password-file <file>', 'read the backup password from this file (for a machine without the farm)')
    .option('--farm <name>', 'farm to restore, if several share the backup location')
    .action((path: string | undefined, options: RestoreOptions, command: RestoreCommand) =>
      restore(path, options, command),
    );
}

async function restore(path: string | undefined, options: RestoreOptions, command: RestoreCommand): Promise<void> {
  if (path === undefined && options.node === undefined) return restoreWhole(options, command);
  const { from, to, at, node, passwordFile, force = false } = options;
  const directory = farmDirectory(command);
  const farm = loadFarm(directory);
  const repository = repositoryOf(farm, from, passwordFile === undefined ? undefined : resolve(passwordFile));
  if (node === undefined) {
    const inner = pathInFarm(directory, path ?? '');
    const destination = to === undefined ? join(directory, inner) : restoreDestination(inner, resolve(to));
    return runRestore(destination, repository, options.farm ?? farm.name, at, async (context) => {
      await warnOfLeftOut(context, inner);
      return restorePath(context, farm, inner, destination);
    });
  }
  if (path !== undefined)
    throw new FarmError('usage', 'a path and a node cannot be restored together', 'leave out one of them');
  if (!hostLabelPattern.test(node))
    throw new FarmError(
      'usage',
      `${node} is not a valid node name`,
      'farm private list shows the nodes that have private files',
    );
  await assertNotRunning(directory, [node], force);
  return runRestore(`what ${node} has written`, repository, options.farm ?? farm.name, at, (context) =>
    restoreNode(context, directory, node, systemClock),
  );
}

/** With `from`, no farm needs to exist on this machine. */
async function restoreWhole(options: RestoreOptions, command: RestoreCommand): Promise<void> {
  const { from, to, at, farm, passwordFile } = options;
  if (to === undefined)
    throw new FarmError(
      'usage',
      'the command does not say what to restore',
      'give a path, or --node NAME, or --to DIR for the whole farm',
    );
  if (from !== undefined && !hasPassword(passwordFile) && process.stdin.isTTY === true) {
    const password = await promptPassword('the backups', 'run it again, and type their password', { isNew: false });
    return await withPasswordFile(password, (file) => restoreWhole({ ...options, passwordFile: file }, command));
  }
  const here = from === undefined ? loadFarm(farmDirectory(command)) : undefined;
  const repository =
    here === undefined ? standaloneRepository(from ?? '', passwordFile) : repositoryOf(here, undefined, passwordFile);
  const destination = resolve(to);
  const notes: string[] = [];
  let isComplete = true;
  await runRestore(destination, repository, farm ?? here?.name, at, async (context) => {
    isComplete = context.backup.isComplete;
    await warnOfLeftOut(context, 'shared');
    const errors = await restoreFarm(context, destination);
    notes.push(...command.afterFarmRestore.flatMap((step) => step(destination) ?? []));
    return errors;
  });
  for (const note of notes) console.log(printable(note));
  for (const point of unmountedPoints().filter((each) => isBelow(each, truePath(destination))))
    console.log(`warning: /etc/fstab has a disk for ${point}, which would hide the restored files: move them onto it`);
  if (!isComplete && at === undefined)
    throw new FarmError(
      'restore.incomplete',
      `${destination} is restored, but from an incomplete backup, so it lacks files`,
      `an earlier backup may have them: farm -C ${shellWord(destination)} backup list${from === undefined ? '' : ` --to ${shellWord(from)}`} shows it, and --at chooses it`,
    );
  console.log(`start its server with: farm -C ${shellWord(destination)} serve`);
}

async function warnOfLeftOut(context: RestoreSettings, path: string): Promise<void> {
  printPaths('warning: these files are left out:', await leftOutOf(context, path), console.log);
}

/** Selects the backup and restores with progress output. Throws `restore.damaged` if the result is incomplete. */
async function runRestore(
  what: string,
  repository: Repository,
  farm: string | undefined,
  at: string | undefined,
  work: (context: RestoreSettings) => Promise<readonly string[]>,
): Promise<void> {
  const interrupts = openInterrupts(
    new FarmError('restore.interrupted', 'interrupted; nothing has changed', 'run it again'),
  );
  const progress = openProgress(process.stdout);
  try {
    const backup = await chooseBackup(repository, farm, at);
    if (!backup.isComplete)
      progress.done(`warning: backup ${backup.id.slice(0, 8)} is incomplete; farm backup list shows others for --at`);
    const errors = await work({ repository, backup, onProgress: progress.show, signal: interrupts.signal });
    if (errors.length === 0) return progress.done(`${what} is as it was at ${timeText(backup.time)} UTC`);
    const names = errors.map(printable).join('\n  ');
    throw new FarmError(
      'restore.damaged',
      `${what} is restored, but the backup is damaged, so these files are missing or corrupt:\n  ${names}`,
      'an earlier backup may have them: find one with farm backup list, and choose it with --at',
    );
  } finally {
    progress.close();
    interrupts.close();
  }
}

/** Returns the repository on a machine without the farm. */
function standaloneRepository(from: string, passwordFile: string | undefined): Repository {
  if (!hasPassword(passwordFile))
    throw new FarmError(
      'backup.password',
      'the backups are encrypted',
      'run it at a terminal, which asks for their password, or name a file that has it: --password-file FILE',
    );
  return {
    location: locationOf(resolveLocation(from), '/'),
    passwordFile: passwordFile === undefined ? undefined : resolve(passwordFile),
    cache: undefined,
  };
}

function hasPassword(passwordFile: string | undefined): boolean {
  return (passwordFile ?? process.env['RESTIC_PASSWORD'] ?? process.env['RESTIC_PASSWORD_FILE']) !== undefined;
}

/**
 * Makes a path relative to the farm directory. An absolute path outside it is treated as a shared path, as seen by
 * nodes.
 */
function pathInFarm(directory: string, path: string): string {
  const inner = path.startsWith('/')
    ? isBelow(path, directory)
      ? relative(directory, path)
      : join('shared', path)
    : join(path);
  if (inner !== '.' && !inner.startsWith('..')) return inner.replace(/\/$/, '');
  throw new FarmError(
    'usage',
    `${path} is not in the farm directory`,
    'write it as nodes see it, such as /home/ann, or relative to the farm directory, such as overlays/root',
  );
}
