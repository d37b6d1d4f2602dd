// Packs the root of an import or a change in a compression that both its kernel and the server's can mount.
import { readFileSync } from 'node:fs';
import { release as serverRelease } from 'node:os';
import { unlessError } from '../../base/errors.ts';
import { type KernelConfig, kernelCompressions, parseKernelConfig } from '../boot/kernel-config.ts';
import { packSplitRoot, type SplitOptions } from '../root/split-root.ts';

/** The server mounts it for `farm image exec` and for Slurm's controller. */
function serverCompressions(): readonly string[] | undefined {
  const release = serverRelease();
  const text = unlessError(['ENOENT', 'EACCES'], () => readFileSync(`/boot/config-${release}`, 'latin1'));
  return text === undefined ? undefined : kernelCompressions('squashfs', release, parseKernelConfig(text));
}

export function packRoot(
  options: Omit<SplitOptions, 'compressions'>,
  release: string,
  config: KernelConfig | undefined,
): Promise<void> {
  const ofNodes = kernelCompressions('squashfs', release, config);
  const ofServer = serverCompressions();
  const ofBoth = ofNodes.filter((name) => ofServer?.includes(name) ?? true);
  return packSplitRoot({ ...options, compressions: ofBoth.length > 0 ? ofBoth : ofNodes });
}
