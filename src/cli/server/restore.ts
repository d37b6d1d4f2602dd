// farm restore: brings back a whole farm, one path, or what one node has written.
import { join, relative, resolve } from 'node:path';
import { Command, Option } from 'commander';
import { chooseBackup } from '../../backup/choose.ts';
import { locationOf, repositoryOf, resolvedHere } from '../../backup/repository.ts';
import type { Repository } from '../../backup/restic.ts';
import { placeFor, type RestoreTerms, restoreFarm, restoreNode, restorePath, timeText } from '../../backup/restore.ts';
import { systemClock } from '../../base/clock.ts';
import { FarmError } from '../../base/errors.ts';
import { loadFarm } from '../../farm/config/config.ts';
import { nameShape } from '../../farm/config/farm.ts';
import { openInterrupts } from '../interrupts.ts';
import { farmDirectory } from '../options.ts';
import { openProgress } from '../progress.ts';
import { refuseRunning } from '../running-nodes.ts';
import { printable } from '../text.ts';

interface RestoreOptions {
  readonly from?: string;
  readonly to?: string;
  readonly at?: string;
  readonly node?: string;
  readonly farm?: string;
  readonly passwordFile?: string;
  readonly force?: boolean;
}

export function restoreCommand(): Command {
  return new Command('restore')
    .description('bring back files from a backup; without a path and --node, the whole farm into a new directory')
    .argument('[path]', 'a shared path as nodes see it (/home/ann), or a path in the farm directory (overlays)')
    .option('--at <time>', 'as it was then: 2026-12-20, "2026-12-20 14:30" (UTC), or an ID of farm backup list (default: the last backup)')
    .option('--to <dir>', 'put it there; a path goes by default to where it was, if nothing is there')
    .addOption(new Option('--node <name>', 'what this node has written, in place of what it has written since').conflicts('to'))
    .option('--force', 'with --node, also if the node runs: restart it then')
    .option('--from <place>', 'where the backups are: a directory, or sftp:USER@HOST:/DIR (default: `backup.to` in farm.yaml)')
    .option('--password-file <file>', 'the password of the backups, on a machine that does not have the farm')
    .option('--farm <name>', 'whose backups, if several farms have theirs there')
    .action((path: string | undefined, options: RestoreOptions, command: Command) => restore(path, options, command));
}

async function restore(path: string | undefined, options: RestoreOptions, command: Command): Promise<void> {
  if (path === undefined && options.node === undefined) return restoreWhole(options, command);
  const { from, to, at, node, passwordFile, force = false } = options;
  const directory = farmDirectory(command);
  const farm = loadFarm(directory);
  const repository = repositoryOf(farm, from, passwordFile === undefined ? undefined : resolve(passwordFile));
  if (node === undefined) {
    const inner = pathInFarm(directory, path ?? '');
    const place = to === undefined ? join(directory, inner) : placeFor(inner, resolve(to));
    return bringBack(place, repository, options.farm ?? farm.name, at, (terms) => restorePath(terms, farm, inner, place));
  }
  if (path !== undefined) throw new FarmError('usage', 'a path and a node cannot be restored together', 'leave out one of them');
  if (!nameShape.test(node)) throw new FarmError('usage', `${node} is the name of no node`, 'farm private list shows who has written something');
  await refuseRunning(directory, [node], force);
  return bringBack(`what ${node} has written`, repository, options.farm ?? farm.name, at, (terms) => restoreNode(terms, directory, node, systemClock));
}

/** Restores a whole farm, on this machine or another: with `from`, there need not be a farm yet. */
async function restoreWhole({ from, to, at, farm, passwordFile }: RestoreOptions, command: Command): Promise<void> {
  if (to === undefined) throw new FarmError('usage', 'what is to be restored?', 'a path, or --node NAME; or the whole farm, with --to DIR');
  const here = from === undefined ? loadFarm(farmDirectory(command)) : undefined;
  const repository = here === undefined ? foreign(from ?? '', passwordFile) : repositoryOf(here, undefined, passwordFile);
  const place = resolve(to);
  await bringBack(place, repository, farm ?? here?.name, at, (terms) => restoreFarm(terms, place));
  console.log(`start its server with: farm -C ${place} serve`);
}

/** Chooses the backup, and shows how the restore goes. Throws `restore.damaged` if it could not restore everything. */
async function bringBack(
  what: string,
  repository: Repository,
  farm: string | undefined,
  at: string | undefined,
  work: (terms: RestoreTerms) => Promise<readonly string[]>,
): Promise<void> {
  const interrupts = openInterrupts(new FarmError('restore.interrupted', 'interrupted; nothing has changed', 'run it again'));
  const progress = openProgress(process.stdout);
  try {
    const backup = await chooseBackup(repository, farm, at);
    if (!backup.isComplete) progress.done(`warning: backup ${backup.id.slice(0, 8)} is incomplete; farm backup list shows others for --at`);
    const faults = await work({ repository, backup, onProgress: progress.show, signal: interrupts.signal });
    if (faults.length === 0) return progress.done(`${what} is as it was at ${timeText(backup.time)} UTC`);
    const names = faults.map(printable).join('\n  ');
    throw new FarmError(
      'restore.damaged',
      `${what} is restored, but the backup is damaged, and this is lost or wrong:\n  ${names}`,
      'an earlier one may have it: farm backup list, and --at',
    );
  } finally {
    progress.close();
    interrupts.close();
  }
}

/** Returns the place of backups for a machine without the farm. */
function foreign(from: string, passwordFile: string | undefined): Repository {
  if (passwordFile === undefined && process.env['RESTIC_PASSWORD'] === undefined && process.env['RESTIC_PASSWORD_FILE'] === undefined) {
    throw new FarmError(
      'backup.password',
      'the backups are encrypted',
      'name the file with their password: --password-file FILE (it was state/backup-password)',
    );
  }
  return { location: locationOf(resolvedHere(from), '/'), passwordFile: passwordFile === undefined ? undefined : resolve(passwordFile), cache: undefined };
}

/** Returns a path relative to the farm's directory. An absolute one is a shared path as nodes see it, unless it is in that directory. */
function pathInFarm(directory: string, path: string): string {
  const inner = path.startsWith('/') ? (isBelow(directory, path) ? relative(directory, path) : join('shared', path)) : join(path);
  if (inner !== '.' && !inner.startsWith('..')) return inner.replace(/\/$/, '');
  throw new FarmError('usage', `${path} is not in the farm directory`, 'write it as nodes see it, such as /home/ann, or from there, such as overlays/root');
}

function isBelow(directory: string, path: string): boolean {
  return path.startsWith(`${directory}/`);
}
