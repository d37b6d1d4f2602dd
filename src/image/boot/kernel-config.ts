// Reads the configuration that a kernel was built with, and tells from it what the kernel can unpack.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type RootFiles, resolveFileInRoot } from '../root/links.ts';
import { isAtLeast } from '../versions.ts';

/** The values of the options that are set, by their names without `CONFIG_`. Strings have lost their quotes. */
export type KernelConfig = ReadonlyMap<string, string>;

export type KernelCompression = 'zstd' | 'xz' | 'gzip';

/** The option that each compression needs. zstd comes first, since it unpacks five times as fast as xz. */
const compressionOptions = [
  { compression: 'zstd', initramfs: 'RD_ZSTD', squashfs: 'SQUASHFS_ZSTD' },
  { compression: 'xz', initramfs: 'RD_XZ', squashfs: 'SQUASHFS_XZ' },
  { compression: 'gzip', initramfs: 'RD_GZIP', squashfs: 'SQUASHFS_ZLIB' },
] as const;

/** The release that added RD_ZSTD. Distributions' earlier kernels often lack SQUASHFS_ZSTD too. */
const firstWithZstd = '5.9';

export function parseKernelConfig(text: string): KernelConfig {
  const options = [...text.matchAll(/^CONFIG_(\w+)="?([^"\r\n]*)/gm)];
  return new Map(options.map(([, name = '', value = '']) => [name, value]));
}

/** Returns undefined if the root has no configuration of this kernel. */
export function readKernelConfig(
  files: Pick<RootFiles, 'get'>,
  rootDirectory: string,
  release: string,
): KernelConfig | undefined {
  const besideModules = ['usr/lib', 'lib'].flatMap((lib) =>
    ['config', 'build/.config'].map((name) => `${lib}/modules/${release}/${name}`),
  );
  return (
    [`boot/config-${release}`, ...besideModules]
      .flatMap((path) => resolveFileInRoot(files, path) ?? [])
      .map((path) => parseKernelConfig(readFileSync(join(rootDirectory, path), 'latin1')))
      // An RPM package may leave an empty file in /boot.
      .find((config) => config.size > 0)
  );
}

/** Returns the compressions that a kernel can unpack, the best first. Without a configuration its release decides. */
export function kernelCompressions(
  use: 'initramfs' | 'squashfs',
  release: string,
  config: KernelConfig | undefined,
): KernelCompression[] {
  const isRecent = isAtLeast(release, firstWithZstd);
  const isUsual = (compression: KernelCompression): boolean => isRecent || compression !== 'zstd';
  return compressionOptions
    .filter((each) => (config === undefined ? isUsual(each.compression) : config.get(each[use]) === 'y'))
    .map(({ compression }) => compression);
}
