// farm image import: creates an image from a root directory, tar archive or container image.

import { join } from 'node:path';
import { Command, Option } from 'commander';
import { errorMessage, FarmError } from '../../base/errors.ts';
import { printable } from '../../base/printable.ts';
import { loadFarm } from '../../config/config.ts';
import { imagesDirectory } from '../../config/directory.ts';
import type { Farm } from '../../config/farm.ts';
import { imageSecretFindings } from '../../doctor/images/image-secrets.ts';
import { openTrial } from '../../doctor/imported-image/image-trial.ts';
import type { Feature } from '../../feature.ts';
import { importImage, publishStep } from '../../image/build/import.ts';
import { type ImageFacts, type ReportRow, reportOn } from '../../image/distros/report.ts';
import { serverObstacle } from '../../image/distros/trials/sandbox.ts';
import { resolveImportSource } from '../../image/oci/import-source.ts';
import { parsePlatform } from '../../image/oci/select.ts';
import { findIneffectiveFiles } from '../../image/root/ineffective-files.ts';
import { readImageKey } from '../../image/sign.ts';
import { currentImages, findVersion, manifestOf, newImageName } from '../../image-store/stored-images.ts';
import { imageKeyFile } from '../../server/node-files.ts';
import { currentVersion, followIds } from '../id-warnings.ts';
import { openInterrupts } from '../interrupts.ts';
import { farmDirectory } from '../options.ts';
import { builtinOverlays } from '../package.ts';
import { firmwareNotes, printWarnings } from '../print-warnings.ts';
import { programFiles } from '../program-files.ts';
import { openProgress } from '../progress.ts';
import { table } from '../text.ts';
import { linkFor, type StageOption, stagedNote, stageOption } from './stage-option.ts';

interface ImportOptions extends StageOption {
  readonly kernel?: string;
  readonly kernelFrom?: string;
  readonly platform: string;
  readonly tag?: string;
  readonly insecure: boolean;
  readonly maxSize: string;
  readonly loaders?: string;
  readonly busybox?: string;
  readonly kit?: string;
}

export function imageImport(features: readonly Feature[]): Command {
  return new Command('import')
    .description('import a root directory, tar archive or container image and make it current')
    .argument('<image>', 'image name; an existing image gets a new version')
    .argument(
      '<source>',
      'directory, tar archive (optionally compressed), OCI layout or archive, docker save archive, or REGISTRY/NAME:TAG',
    )
    .option('--kernel <release>', "kernel to use from the source's /boot (default: the newest)")
    .addOption(
      new Option(
        '--kernel-from <version>',
        'use the kernel, modules and initramfs of this image (NAME or NAME/VERSION)',
      ).conflicts('kernel'),
    )
    .option('--platform <os/architecture>', 'platform to select from a multi-platform container image', 'linux/amd64')
    .option('--tag <name>', 'image to select from a layout or archive')
    .option('--insecure', 'use plain HTTP for the registry (same as an http:// prefix)', false)
    .option('--max-size <GB>', 'maximum unpacked size of an archive or container image', '64')
    .option(
      '--loaders <version>',
      'use the boot loaders of this image, NAME or NAME/VERSION (default: those whose shim trusts the kernel)',
    )
    .option('--kit <file>', 'take loaders, busybox and the runtime from this file of farm image kit')
    .option(
      '--busybox <file>',
      "statically linked busybox for the initramfs (default: the kit's, /bin/busybox or an image's)",
    )
    .addOption(stageOption())
    .action(async (name: string, source: string, options: ImportOptions, command: Command) =>
      importWithProgress(farmDirectory(command), name, source, options, features),
    );
}

async function importWithProgress(
  farm: string,
  name: string,
  source: string,
  options: ImportOptions,
  features: readonly Feature[],
): Promise<void> {
  const { kernel, kernelFrom, busybox, kit, insecure, tag } = options;
  const [kernelDonor, loaders] = [kernelFrom, options.loaders].map((reference) => {
    const found = reference === undefined ? undefined : findVersion(farm, reference);
    return found && { directory: found.directory, manifest: manifestOf(found) };
  });
  const about = { platform: parsePlatform(options.platform), tag, maxBytes: parseGigabytes(options.maxSize) };
  const interrupts = openInterrupts(new FarmError('image.interrupted', 'interrupted; nothing has changed'), {
    exitOnSecondSignal: true,
  });
  const progress = openProgress(process.stdout);
  try {
    const before = currentVersion(farm, newImageName(name));
    const image = await importImage({
      imageDirectory: join(imagesDirectory(farm), newImageName(name)),
      name,
      source: await resolveImportSource(source, insecure, about, interrupts.signal),
      kernel: kernelDonor ?? kernel,
      busybox,
      loaders,
      kit,
      images: currentImages(farm),
      signingKey: readImageKey(join(farm, imageKeyFile)),
      link: linkFor(options),
      onProgress: progress.show,
      signal: interrupts.signal,
    });
    followIds(farm, name, before);
    const rows = await importTable({
      directory: farm,
      facts: image.facts,
      version: image.version,
      features,
      onSubject: (subject) => progress.show(publishStep, `trying ${subject}`),
      signal: interrupts.signal,
    });
    const stored = findVersion(farm, `${name}/${image.version}`);
    for (const { message, hint } of [...image.unkept, ...findIneffectiveFiles(join(stored.directory, 'root'))]) {
      progress.done(`note: ${message}`);
      progress.done(hint);
    }
    for (const note of firmwareNotes(image.manifest.initramfs.lacksFirmware)) progress.done(note);
    printWarnings(imageSecretFindings(stored));
    progress.done(tableText(rows));
    progress.done(`image ${name} ${image.version}, kernel ${image.manifest.kernel.release}`);
    if (options.stage === true) progress.done(stagedNote(farm, name));
    const obstacle = rows.find(({ subject, works }) => subject === 'boot' && works === 'no');
    if (obstacle !== undefined && before !== undefined && before !== currentVersion(farm, name)) {
      const message = `the nodes of image ${name} get this version at their next boot, but ${obstacle.detail}`;
      printWarnings([{ message, hint: `to go back, run: farm image rollback ${name}` }]);
    }
  } finally {
    progress.close();
    interrupts.close();
  }
}

/** Reads gigabytes and returns bytes. Throws `FarmError` `image.size`. */
function parseGigabytes(text: string): number {
  const value = /^\d{1,6}(\.\d{1,3})?$/.test(text) ? Number(text) : 0;
  if (value > 0) return value * 1e9;
  throw new FarmError(
    'image.size',
    `${JSON.stringify(text)} is not a valid size`,
    'give a number of gigabytes, e.g. --max-size 100',
  );
}

/** The inputs of the table with which the command ends. */
interface TableOptions {
  readonly directory: string;
  readonly facts: ImageFacts;
  readonly version: string;
  readonly features: readonly Feature[];
  readonly onSubject: (subject: string) => void;
  readonly signal: AbortSignal;
}

/** The image is already current, so a trial that cannot be prepared only leaves the rows untested. */
export async function importTable(options: TableOptions): Promise<readonly ReportRow[]> {
  const { directory, facts, version, features, onSubject, signal } = options;
  const farm = validFarm(directory);
  const more = await Promise.all(features.map(async (each) => (farm && (await each.imageSubjects?.())?.(farm)) ?? []));
  const trial = { directory, farm, image: facts.name, version, builtinOverlays, programFiles, signal };
  const opened = await openTrial(trial).catch((error: unknown) =>
    printable(`the overlays cannot be applied: ${errorMessage(error)}`),
  );
  const onNodes = typeof opened === 'string' ? facts.root : opened.onNodes;
  return reportOn({ ...facts, onNodes }, serverObstacle() ?? opened, { more: more.flat(), onSubject });
}

/** An import needs no valid farm.yaml. Without one, the trial has the defaults. */
function validFarm(directory: string): Farm | undefined {
  try {
    return loadFarm(directory);
  } catch (error) {
    if (error instanceof FarmError) return undefined;
    throw error;
  }
}

/** A hint has a line of its own, below its cause. */
function tableText(rows: readonly ReportRow[]): string {
  const lines = rows.flatMap(({ subject, works, detail, hint }) => [
    [subject, works, detail],
    ...(hint === undefined ? [] : [['', '', `hint: ${hint}`]]),
  ]);
  return table([['ON ITS NODES', 'WORKS', ''], ...lines]).trimEnd();
}
