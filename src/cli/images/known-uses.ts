// Finds out which nodes need which version of an image, for the commands that list and remove versions.
import { loadParts } from '../../config/features.ts';
import type { Feature } from '../../feature.ts';
import { type ImageUses, imageUses } from '../../nodes/images/image-uses.ts';
import { readStreamedRoots } from '../../nodes/machines/streamed-roots.ts';
import { recordedVersions } from '../../roots/private-directories.ts';
import { fetchStatus } from '../farm-status.ts';

/** Combines the versions that private trees and streamed roots record and features hold with the current or last known node status. */
export async function fetchImageUses(directory: string, features: readonly Feature[]): Promise<ImageUses> {
  const { nodes } = await fetchStatus(directory);
  const readers = await loadParts(features.map((feature) => feature.heldVersions));
  const held = readers.flatMap((read) => read(directory));
  const byAddress = readStreamedRoots(directory);
  const streamed = nodes.flatMap(({ name, address }) => {
    const version = byAddress.get(address);
    return version === undefined ? [] : [[name, version] as const];
  });
  return imageUses(recordedVersions(directory), nodes, held, new Map(streamed));
}
