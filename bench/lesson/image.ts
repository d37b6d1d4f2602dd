// The image that all sides serve. It has no Debian in it, only random data of the recorded sizes.
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type PartsIndex, partsFile, partsIndexFile } from '../../src/image/boot/initramfs-parts.ts';
import { pieceList, piecesSuffix } from '../../src/image/boot/pieces.ts';
import { bootPackFile, readManifest, squashfsFile } from '../../src/image/manifest.ts';
import { makeImage } from '../../test/support/made-image.ts';
import { describe, type Image, imageName, loaderFile, nicModule } from '../storm/image.ts';
import { madeUpFiles } from './files.ts';
import type { RecordedImage } from './lesson.ts';
import type { ScaledLesson } from './scale.ts';

export async function makeLessonImage(
  images: string,
  { bytes, packedPaths }: RecordedImage,
  { steps, squashfsBytes }: ScaledLesson,
  scale: number,
): Promise<Image> {
  const files = madeUpFiles(steps.flatMap(({ calls }) => [...calls.plain, ...calls.withPack]));
  const version = `${imageName}/${await makeImage(images, { name: imageName, files, initramfs: { usesPeers: true, streamsRoot: true } })}`;
  const directory = join(images, version);
  const manifest = readManifest(directory);
  if (manifest === undefined) throw new Error(`${directory} has no manifest`);
  const contents = { ...manifest.contents };
  const add = (name: string, content: Buffer | string): void => {
    writeFileSync(join(directory, name), content);
    contents[name] = describe(join(directory, name));
  };
  const scaled = (size: number): number => Math.ceil(size / scale);
  add(loaderFile, randomBytes(scaled(bytes.loader)));
  add('kernel', randomBytes(scaled(bytes.kernel)));
  add('initramfs', randomBytes(scaled(bytes.initramfs)));
  const own = scaled(bytes.ownInitramfs);
  const index: PartsIndex = {
    base: { offset: 0, bytes: own - 1 },
    modules: { [nicModule]: { offset: own - 1, bytes: 1, needs: [] } },
  };
  add(partsFile, randomBytes(own));
  add(partsIndexFile, JSON.stringify(index));
  add(bootPackFile, randomBytes(scaled(bytes.pack)));
  add(squashfsFile, randomBytes(squashfsBytes));
  for (const name of [bootPackFile, squashfsFile])
    add(`${name}${piecesSuffix}`, await pieceList(join(directory, name)));
  writeFileSync(join(directory, 'manifest.json'), JSON.stringify({ ...manifest, contents }));
  const { size, sha256 } = describe(join(directory, bootPackFile));
  return {
    version,
    directory,
    kernelRelease: manifest.kernel.release,
    pack: { bytes: size, sha256, paths: packedPaths },
  };
}
