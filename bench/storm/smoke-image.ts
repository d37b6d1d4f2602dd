// Makes the small image of a smoke run, which has no Debian in it: only random files where a boot reads some.
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { writeBootPack } from '../../src/image/boot/boot-pack.ts';
import { type PartsIndex, partsFile, partsIndexFile } from '../../src/image/boot/initramfs-parts.ts';
import { makeImage } from '../../test/support/made-image.ts';
import type { Call } from './calls.ts';
import { imageName, loaderFile, nicModule } from './image.ts';

/** Enough for a pack of several pieces after scaling. */
const rootFiles = 20;
const rootFileBytes = 400_000;
const bootFileBytes = 500_000;

export async function makeSmokeImage(images: string, recording: readonly Call[]): Promise<void> {
  const read = new Set(recording.filter(({ operation }) => operation === 'read').map(({ path }) => path));
  const content = (): string => randomBytes(rootFileBytes * 0.75).toString('base64');
  const files = Object.fromEntries([...read].slice(0, rootFiles).map((path) => [path.slice(1), content()]));
  files['etc/farm/boot-pack'] = '/usr/*\n';
  const directory = join(images, imageName, await makeImage(images, { name: imageName, files }));
  for (const name of [loaderFile, 'kernel', 'initramfs', partsFile])
    writeFileSync(join(directory, name), randomBytes(bootFileBytes));
  const bytes = bootFileBytes / 2;
  const index: PartsIndex = {
    base: { offset: 0, bytes },
    modules: { [nicModule]: { offset: bytes, bytes, needs: [] } },
  };
  writeFileSync(join(directory, partsIndexFile), JSON.stringify(index));
  await writeBootPack(directory, new AbortController().signal);
}
