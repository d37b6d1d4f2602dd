// The image that both sides boot: a copy of a built one, with the files that PCs download cut to a fraction.
import { createHash } from 'node:crypto';
import { cpSync, mkdirSync, readFileSync, realpathSync, statSync, symlinkSync, truncateSync } from 'node:fs';
import { basename, join } from 'node:path';
import { run } from '../../src/base/processes.ts';

export const imageName = 'debian-13';
/** The loader of a BIOS PC's first attempt. */
export const loaderFile = 'loaders/undionly.kpxe';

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
  readonly pack: Pack | undefined;
}

/** Copies the current version from the images directory `from` to `to`. The root is mounted, not copied. */
export async function scaledImage(from: string, to: string, scale: number): Promise<Image> {
  const source = realpathSync(join(from, imageName, 'current'));
  const version = `${imageName}/${basename(source)}`;
  const directory = join(to, version);
  const unused = ['root', 'root.squashfs', 'kernel.nbi'].map((name) => join(source, name));
  cpSync(source, directory, { recursive: true, filter: (path) => !unused.includes(path) });
  symlinkSync(basename(source), join(to, imageName, 'current'));
  mkdirSync(join(directory, 'root'));
  await run('mount', ['--bind', '-o', 'ro', join(source, 'root'), join(directory, 'root')]);
  for (const name of [loaderFile, 'kernel', 'initramfs']) shrink(join(directory, name), scale);
  return { version, directory, pack: undefined };
}

function shrink(file: string, scale: number): void {
  truncateSync(file, Math.ceil(statSync(file).size / scale));
}
