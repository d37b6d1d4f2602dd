// The image that both sides boot: a copy of a built one, with the files that PCs download cut to a fraction.
import { createHash } from 'node:crypto';
import {
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { run } from '../../src/base/processes.ts';
import { packedPaths } from '../../src/image/boot/boot-pack.ts';
import { commonInitramfsFile } from '../../src/image/boot/common-initramfs.ts';
import { partsFile, partsIndexFile, readPartsIndex } from '../../src/image/boot/initramfs-parts.ts';
import { pieceList, piecesSuffix } from '../../src/image/boot/pieces.ts';
import { bootPackFile, type ImageManifest, readManifest } from '../../src/image/manifest.ts';

export const imageName = 'debian-13';
/** The loader of a BIOS PC's first attempt. */
export const loaderFile = 'loaders/undionly.kpxe';
/** The driver that the PCs say they need. */
export const nicModule = 'e1000';

export interface Pack {
  readonly bytes: number;
  readonly sha256: string;
  /** The files in the whole pack. */
  readonly paths: readonly string[];
}

export interface Image {
  /** Name and version. */
  readonly version: string;
  readonly directory: string;
  readonly kernelRelease: string;
  readonly pack: Pack | undefined;
}

/** Copies the current version from the images directory `from` to `to`. The root is mounted, not copied. */
export async function scaledImage(from: string, to: string, scale: number): Promise<Image> {
  const source = realpathSync(join(from, imageName, 'current'));
  const manifest = readManifest(source);
  if (manifest === undefined) throw new Error(`${source} has no manifest`);
  const version = `${imageName}/${basename(source)}`;
  const directory = join(to, version);
  const unused = ['root', 'root.squashfs', 'kernel.nbi'].map((name) => join(source, name));
  cpSync(source, directory, { recursive: true, filter: (path) => !unused.includes(path) });
  symlinkSync(basename(source), join(to, imageName, 'current'));
  mkdirSync(join(directory, 'root'));
  await run('mount', ['--bind', '-o', 'ro', join(source, 'root'), join(directory, 'root')]);
  for (const name of [loaderFile, 'kernel', 'initramfs']) shrink(join(directory, name), scale);
  if (existsSync(join(directory, commonInitramfsFile))) shrink(join(directory, commonInitramfsFile), scale);
  shrinkParts(directory, scale);
  const pack = await shrinkPack(join(directory, bootPackFile), scale);
  rewriteManifest(directory, manifest);
  return { version, directory, kernelRelease: manifest.kernel.release, pack };
}

/** Otherwise the server would report the image as damaged. */
function rewriteManifest(directory: string, manifest: ImageManifest): void {
  const names = Object.keys(manifest.contents).filter((name) => existsSync(join(directory, name)));
  const contents = Object.fromEntries(names.map((name) => [name, describe(join(directory, name))]));
  writeFileSync(join(directory, 'manifest.json'), JSON.stringify({ ...manifest, contents }));
}

export function describe(file: string): { readonly sha256: string; readonly size: number } {
  const content = readFileSync(file);
  return { sha256: createHash('sha256').update(content).digest('hex'), size: content.length };
}

/** The server joins a node's initramfs from the ranges that the index names. Older images have none. */
function shrinkParts(directory: string, scale: number): void {
  const index = readPartsIndex(directory);
  if (index === undefined) return;
  let size = 0;
  for (const part of [index.base, ...Object.values(index.modules)]) {
    part.offset = size;
    part.bytes = Math.ceil(part.bytes / scale);
    size += part.bytes;
  }
  truncateSync(join(directory, partsFile), size);
  writeFileSync(join(directory, partsIndexFile), JSON.stringify(index));
  // Throws if the server would reject the parts, and send the whole initramfs instead.
  readPartsIndex(directory);
}

/** Returns undefined for an older image, which has no pack. */
async function shrinkPack(file: string, scale: number): Promise<Pack | undefined> {
  if (!existsSync(file)) return undefined;
  const paths = packedPaths(file);
  shrink(file, scale);
  writeFileSync(`${file}${piecesSuffix}`, await pieceList(file));
  const { size, sha256 } = describe(file);
  return { bytes: size, sha256, paths };
}

function shrink(file: string, scale: number): void {
  truncateSync(file, Math.ceil(statSync(file).size / scale));
}
