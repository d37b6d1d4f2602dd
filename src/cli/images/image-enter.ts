// farm image shell and exec: run commands inside an image; the files that they change become a new version.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Command } from 'commander';
import { FarmError } from '../../base/errors.ts';
import { imagesDirectory } from '../../config/directory.ts';
import { aptPasswords } from '../../image/apt/passwords.ts';
import { aptProxyConfig } from '../../image/apt/proxy.ts';
import { readSources } from '../../image/apt/sources.ts';
import { parseBind } from '../../image/build/binds.ts';
import { commitChanges, prepareCommit } from '../../image/build/commit-changes.ts';
import { hasChanges, lendAptConfig, openChroot, requireRoot, runInChroot } from '../../image/build/enter.ts';
import { findNfsLimitations } from '../../image/build/nfs-limitations.ts';
import { translateImageError } from '../../image/failure.ts';
import { isOutdated } from '../../image/manifest.ts';
import { openBuildDirectory, removeBuild } from '../../image/publish.ts';
import { currentImages, findImage, findVersion, manifestOf } from '../../image-store/stored-images.ts';
import { moduleChoiceOf } from '../../migrations/old-manifests.ts';
import { imageKeyFile } from '../../server/node-files.ts';
import { currentVersion, followIds } from '../id-warnings.ts';
import { openInterrupts } from '../interrupts.ts';
import { farmDirectory } from '../options.ts';
import { openProgress } from '../progress.ts';
import { promptYesNo } from '../prompt.ts';
import { linkFor, type StageOption, stagedNote, stageOption } from './stage-option.ts';

interface EnterOptions extends StageOption {
  readonly discard?: boolean;
  readonly bind?: readonly string[];
}

function enterCommand(name: string, description: string): Command {
  return new Command(name)
    .description(description)
    .argument('<version>', 'NAME/VERSION, or NAME for the current version')
    .option('--discard', 'discard all changes')
    .addOption(stageOption().conflicts('discard'))
    .option(
      '--bind <source[:target[:ro]]>',
      'show a directory or file of this server in the image; repeatable',
      (text: string, earlier: readonly string[] = []) => [...earlier, text],
    );
}

export function imageShell(): Command {
  return enterCommand('shell', 'open a shell in an image and save the changes as a new version').action(
    async (version: string, options: EnterOptions, command: Command) =>
      enter(
        farmDirectory(command),
        version,
        ['/bin/sh', '-c', 'cd; if [ -x /bin/bash ]; then exec bash; else exec sh; fi'],
        options,
      ),
  );
}

export function imageExec(): Command {
  return enterCommand('exec', 'run a command in an image and save the changes as a new version')
    .argument('<words...>', 'command and arguments, after --: farm image exec NAME -- COMMAND')
    .action(async (version: string, argv: readonly string[], options: EnterOptions, command: Command) =>
      enter(farmDirectory(command), version, argv, options),
    );
}

/** Runs the command, saves its changes as a new version and propagates its exit status. */
async function enter(farm: string, reference: string, argv: readonly string[], options: EnterOptions): Promise<void> {
  requireRoot();
  const binds = (options.bind ?? []).map(parseBind);
  const { image, version, directory, staged } = startingPoint(farm, reference, options);
  const imageDirectory = join(imagesDirectory(farm), image);
  const building = openBuildDirectory(imageDirectory);
  const interrupts = openInterrupts(new FarmError('image.interrupted', 'interrupted; nothing has changed'), {
    signals: ['SIGINT', 'SIGTERM', 'SIGHUP'],
  });
  // Keep stdout for the command's own output.
  const progress = openProgress(process.stderr);
  try {
    // Look the version up again: it may have been removed before the lock was taken.
    const from = { version, directory, manifest: manifestOf(findVersion(farm, `${image}/${version}`)) };
    const signingKey =
      options.discard === true ? undefined : await prepareCommit(image, from, join(farm, imageKeyFile));
    const inside = openChroot(image, directory, from.manifest.kernel.release, join(building, 'inside'));
    const asked = {
      urls: readSources(join(directory, 'root')).map(({ url }) => url),
      onWarning: (message: string) => printNote(`warning: ${message}`),
      signal: interrupts.signal,
    };
    const proxyConfig = await aptProxyConfig(asked);
    lendAptConfig(inside, proxyConfig, await aptPasswords(asked, proxyConfig));
    const status = await runInChroot(inside, argv, binds, interrupts.signal);
    process.exitCode = status;
    if (options.discard === true || !hasChanges(inside)) {
      if (options.discard !== true) printNote(`image ${image}: nothing was changed`);
      return;
    }
    if (status !== 0 && !(await confirmKeepChanges(image, status))) return;
    const before = currentVersion(farm, image);
    // biome-ignore lint/plugin/recursiveDeletion: it is in a build directory, whose name and lock say whose it is
    const close = (): void => removeBuild(inside.work);
    const { show: onProgress } = progress;
    const sealed = await commitChanges(
      {
        inside,
        from,
        building,
        imageDirectory,
        modules: moduleChoiceOf(from.manifest),
        update: isOutdated(from.manifest) ? { images: currentImages(farm) } : undefined,
        signingKey,
        link: linkFor(options),
        onProgress,
        signal: interrupts.signal,
      },
      close,
    );
    progress.close();
    for (const { message, hint } of findNfsLimitations(image, sealed.losingCapabilities))
      printNote(`note: ${message}\n${hint}`);
    if (sealed.version === version) printNote(`image ${image}: nothing was changed`);
    else if (options.stage === true) printNote(stagedNote(farm, image));
    else printNote(`image ${image} ${sealed.version}, based on ${version}, is current`);
    if (staged !== undefined && staged !== version && staged !== sealed.version)
      printNote(`warning: ${image}/${staged} is no longer staged, and the new version lacks its changes`);
    followIds(farm, image, before);
  } catch (error) {
    throw translateImageError(error, imageDirectory);
  } finally {
    progress.close();
    interrupts.close();
    // biome-ignore lint/plugin/recursiveDeletion: it is in a build directory, whose name and lock say whose it is
    if (existsSync(building)) removeBuild(building);
  }
}

/** Changes that are staged one after the other are meant to be rolled out together, so each starts from the last. */
function startingPoint(farm: string, reference: string, { stage }: StageOption) {
  const named = findVersion(farm, reference);
  const { image } = named;
  const { staged } = findImage(farm, image);
  if (stage !== true || staged === undefined || reference.includes('/')) return { ...named, staged };
  printNote(`image ${image}: starting from the staged version ${staged}`);
  return { ...findVersion(farm, `${image}/${staged}`), staged };
}

function printNote(line: string): void {
  process.stderr.write(`${line}\n`);
}

/**
 * A failed command's changes are discarded. On a terminal, prompt instead, because a shell exits with the status of its
 * last command.
 */
async function confirmKeepChanges(image: string, status: number): Promise<boolean> {
  const note = `image ${image}: the command exited with ${status}`;
  if (!process.stdin.isTTY || !process.stderr.isTTY) {
    printNote(`${note}, so its changes are discarded`);
    return false;
  }
  return promptYesNo(`${note}. Keep what it changed?`, process.stderr);
}
