// farm image import: creates an image from a root directory, tar archive or container image.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Command, Option } from 'commander';
import { FarmError } from '../../base/errors.ts';
import { imagesDirectory } from '../../farm/config/directory.ts';
import { imageSecretFindings } from '../../farm/explain/image-secrets.ts';
import {
  findVersion,
  manifestOf,
  newImageName,
  type StoredVersion,
  storedImages,
} from '../../farm/images/stored-images.ts';
import { importImage } from '../../image/making/import.ts';
import { resolveImportSource } from '../../image/oci/import-source.ts';
import { parsePlatform } from '../../image/oci/select.ts';
import { findIneffectiveFiles } from '../../image/root/ineffective-files.ts';
import { readImageKey } from '../../image/sign.ts';
import { imageKeyFile } from '../../server/node-files.ts';
import { currentVersion, followIds } from '../id-warnings.ts';
import { openInterrupts } from '../interrupts.ts';
import { farmDirectory } from '../options.ts';
import { openProgress } from '../progress.ts';

interface ImportOptions {
  readonly kernel?: string;
  readonly kernelFrom?: string;
  readonly platform: string;
  readonly tag?: string;
  readonly insecure: boolean;
  readonly maxSize: string;
  readonly loaders?: string;
  readonly busybox: string;
}

export function imageImport(): Command {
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
      'use the boot loaders of this image, NAME or NAME/VERSION (default: the --kernel-from image, or the first that has loaders)',
    )
    .option('--busybox <file>', 'statically linked busybox for the initramfs', '/bin/busybox')
    .action(async (name: string, source: string, options: ImportOptions, command: Command) =>
      importWithProgress(farmDirectory(command), name, source, options),
    );
}

async function importWithProgress(farm: string, name: string, source: string, options: ImportOptions): Promise<void> {
  const { kernel, kernelFrom, loaders, busybox, insecure, tag } = options;
  const kernelSource = kernelFrom === undefined ? undefined : findVersion(farm, kernelFrom);
  const from = loaders === undefined ? firstWithLoaders(farm, kernelSource) : findVersion(farm, loaders);
  if (kernelSource === undefined && !existsSync(busybox))
    throw new FarmError(
      'image.busybox',
      `busybox was not found at ${busybox}`,
      'apt-get install busybox-static, or name another with --busybox',
    );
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
      kernel:
        kernelSource === undefined ? kernel : { directory: kernelSource.directory, manifest: manifestOf(kernelSource) },
      busybox,
      loaders: { directory: from.directory, manifest: manifestOf(from) },
      signingKey: readImageKey(join(farm, imageKeyFile)),
      onProgress: progress.show,
      signal: interrupts.signal,
    });
    for (const { clause } of image.lacks) progress.done(`note: the root has ${clause}`);
    if (image.lacks.length > 0) {
      const packages = image.lacks.map((lack) => lack.package).join(' ');
      progress.done(
        image.hasApt
          ? `to add it: farm image exec ${name} -- sh -c 'apt-get update && apt-get install -y ${packages}'`
          : `to add it, install the equivalent of these Debian packages: ${packages}`,
      );
    }
    if (image.maskedUnits.length > 0) {
      const units = image.maskedUnits.join(' ');
      progress.done(`note: the root masks units that nodes need for logins and devices: ${units}`);
      progress.done(`to start them: farm image exec ${name} -- systemctl unmask ${units}`);
    }
    const stored = findVersion(farm, `${name}/${image.version}`);
    for (const { says, remedy } of [...image.unkept, ...findIneffectiveFiles(join(stored.directory, 'root'))]) {
      progress.done(`note: ${says}`);
      progress.done(remedy);
    }
    for (const { says, remedy } of imageSecretFindings(stored)) console.error(`warning: ${says}\n  ${remedy}`);
    followIds(farm, name, before);
    progress.done(`image ${name} ${image.version}, kernel ${image.manifest.kernel.release}`);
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

function firstWithLoaders(farm: string, kernelSource: StoredVersion | undefined): StoredVersion {
  if (kernelSource !== undefined && existsSync(join(kernelSource.directory, 'loaders'))) return kernelSource;
  const current = storedImages(farm).flatMap(({ versions, current }) =>
    versions.filter(({ version }) => version === current),
  );
  const found = current.find(
    ({ directory, manifest }) => manifest !== undefined && existsSync(join(directory, 'loaders')),
  );
  if (found !== undefined) return found;
  throw new FarmError(
    'image.loader',
    'there is no image yet to copy boot loaders from',
    'build one first: farm image build',
  );
}
