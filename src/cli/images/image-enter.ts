// farm image shell and exec: run commands inside an image; the files that they change become a new version.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Command } from 'commander';
import { FarmError } from '../../base/errors.ts';
import { imagesDirectory } from '../../farm/config/directory.ts';
import { findVersion, manifestOf } from '../../farm/images/stored-images.ts';
import { inOtherWords } from '../../image/failure.ts';
import { readyToSeal, sealChanges } from '../../image/making/change.ts';
import { hasChanges, openInside, requireRoot, runInside } from '../../image/making/enter.ts';
import { openBuildDirectory, removeTree } from '../../image/publish.ts';
import { imageKeyFile } from '../../server/node-files.ts';
import { openInterrupts } from '../interrupts.ts';
import { farmDirectory } from '../options.ts';
import { openProgress } from '../progress.ts';
import { isConfirmed } from '../question.ts';

interface EnterOptions {
  readonly discard?: boolean;
}

function enterCommand(name: string, description: string): Command {
  return new Command(name)
    .description(description)
    .argument('<version>', 'NAME, which is its current version, or NAME/VERSION')
    .option('--discard', 'keep nothing of what it changes');
}

export function imageShell(): Command {
  return enterCommand('shell', 'a shell inside an image; what it changes becomes a new version').action(
    async (version: string, options: EnterOptions, command: Command) =>
      enter(farmDirectory(command), version, ['/bin/sh', '-c', 'cd; if [ -x /bin/bash ]; then exec bash; else exec sh; fi'], options),
  );
}

export function imageExec(): Command {
  return enterCommand('exec', 'run a command inside an image, farm image exec NAME -- COMMAND; what it changes becomes a new version')
    .argument('<words...>', 'the command, behind --, and its arguments')
    .action(async (version: string, words: readonly string[], options: EnterOptions, command: Command) =>
      enter(farmDirectory(command), version, words, options),
    );
}

/** Runs the command and makes a new version of its changes. This process ends with the command's own exit status. */
async function enter(farm: string, reference: string, words: readonly string[], options: EnterOptions): Promise<void> {
  requireRoot();
  const { image, version, directory } = findVersion(farm, reference);
  const imageDirectory = join(imagesDirectory(farm), image);
  const building = openBuildDirectory(imageDirectory);
  const interrupts = openInterrupts(new FarmError('image.interrupted', 'interrupted; nothing has changed'), { signals: ['SIGINT', 'SIGTERM', 'SIGHUP'] });
  // Progress goes to standard error: somebody may read the command's output.
  const progress = openProgress(process.stderr);
  try {
    // The version is looked for again: it may have been removed before the lock was taken.
    const from = { version, directory, manifest: manifestOf(findVersion(farm, `${image}/${version}`)) };
    const signingKey = options.discard === true ? undefined : await readyToSeal(image, from, join(farm, imageKeyFile));
    const inside = openInside(image, directory, join(building, 'inside'));
    const status = await runInside(inside, words, interrupts.signal);
    process.exitCode = status;
    if (options.discard === true || !hasChanges(inside)) {
      if (options.discard !== true) tell(`image ${image}: nothing was changed`);
      return;
    }
    if (status !== 0 && !(await wantsChanges(image, status))) return;
    const close = (): void => removeTree(inside.work);
    const { show: onProgress } = progress;
    const made = await sealChanges({ inside, from, building, imageDirectory, signingKey, onProgress, signal: interrupts.signal }, close);
    progress.close();
    tell(made.version === version ? `image ${image}: nothing was changed` : `image ${image} ${made.version}, made of ${version}, is current`);
  } catch (error) {
    throw inOtherWords(error, imageDirectory);
  } finally {
    progress.close();
    interrupts.close();
    if (existsSync(building)) removeTree(building);
  }
}

function tell(line: string): void {
  process.stderr.write(`${line}\n`);
}

/**
 * Decides what happens to the changes of a command that failed: they are dropped, or at a terminal the user is asked, because a shell ends with the status of
 * its last command.
 */
async function wantsChanges(image: string, status: number): Promise<boolean> {
  const note = `image ${image}: it ended with ${status}`;
  if (!process.stdin.isTTY || !process.stderr.isTTY) {
    tell(`${note}, so nothing is kept of what it changed`);
    return false;
  }
  return isConfirmed(`${note}. Keep what it changed?`, process.stderr);
}
