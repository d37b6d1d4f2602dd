// Finds out which nodes need which version of an image, for the commands that list and remove versions.
import { loadParts } from '../../config/features.ts';
import type { Feature } from '../../feature.ts';
import { type ImageUses, imageUses } from '../../nodes/images/image-uses.ts';
import { readStreamedRoots } from '../../nodes/machines/streamed-roots.ts';
import { recordedVersions } from '../../roots/private-directories.ts';
import { fetchStatus } from '../farm-status.ts';

/** The time after its boot for which a PC may still run, although its node has been removed or given another address. */
const strayMs = 14 * 24 * 3_600_000;

/** Combines the recorded and the held versions with the current or last known node status. */
export async function fetchImageUses(directory: string, features: readonly Feature[]): Promise<ImageUses> {
  const { nodes } = await fetchStatus(directory);
  const readers = await loadParts(features.map((feature) => feature.heldVersions));
  const held = readers.flatMap((read) => read(directory));
  const byAddress = readStreamedRoots(directory);
  const streamed = nodes.flatMap(({ name, address }) => {
    const version = byAddress.get(address)?.version;
    return version === undefined ? [] : [[name, version] as const];
  });
  const strays = [...byAddress.values()].flatMap(({ address, version, at }) =>
    version === undefined || Date.now() - at > strayMs || nodes.some((node) => node.address === address)
      ? []
      : { version, reason: `a PC at ${address}, which is no node's address now, may still stream it`, isSpare: true },
  );
  return imageUses(recordedVersions(directory), nodes, [...held, ...strays], new Map(streamed));
}
