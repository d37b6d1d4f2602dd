// Completion candidates from a farm: nodes, tags, profiles, networks, images and overlay files.

import { join } from 'node:path';
import { FarmError } from '../../base/errors.ts';
import { readInput } from '../../base/files/read-input.ts';
import { configFile, overlayDirectory } from '../../config/directory.ts';
import type { Farm } from '../../config/farm.ts';
import { loadFeatureSettings } from '../../config/features.ts';
import { readNodeLines } from '../../config/node-lines.ts';
import { builtinOverlays } from '../package.ts';

/** The kinds of names; `versions` are those of images, as `NAME/VERSION`. */
export type NameKind = 'nodes' | 'profiles' | 'networks' | 'images' | 'versions' | 'overlay files';

/** Returns a superset of the names starting with `word`; none if the farm is missing or unreadable. */
export async function farmNames(kind: NameKind, word: string, directory: () => string): Promise<readonly string[]> {
  try {
    return await namesIn(directory(), kind, word);
  } catch (error) {
    if (error instanceof FarmError) return [];
    throw error;
  }
}

/** Imports lazily, because the shell blocks on every Tab. */
async function namesIn(directory: string, kind: NameKind, word: string): Promise<readonly string[]> {
  if (kind === 'images' || kind === 'versions') {
    const { storedImages } = await import('../../image-store/stored-images.ts');
    return storedImages(directory).flatMap(({ name, versions }) =>
      kind === 'images' ? [name] : versions.map(({ version }) => `${name}/${version}`),
    );
  }
  if (kind === 'overlay files') {
    const { overlayTemplates, plainPath } = await import('../../overlays/overlay-templates.ts');
    // Offer untagged paths: each shell would need the `$` of a tag quoted differently.
    const paths = overlayTemplates(builtinOverlays, overlayDirectory(directory)).map(({ path }) => plainPath(path));
    return [...new Set(paths)].filter((path) => !path.includes('{'));
  }
  if (kind === 'nodes' && /^[^@%]/.test(word)) {
    // Fast path: this cannot be a tag or profile, so skip YAML parsing and validation.
    const lines = readNodeLines(readInput(join(directory, configFile)).toString());
    if (lines !== undefined) return ['all', ...lines.nodes.keys()];
  }
  const [{ loadFarm }] = await Promise.all([import('../../config/config.ts'), loadFeatureSettings()]);
  const farm = loadFarm(directory);
  return kind === 'nodes' ? nodeSets(farm) : farm[kind].map(({ name }) => name);
}

/** Returns the node selectors: names, tags and profiles. */
function nodeSets({ nodes, profiles }: Farm): readonly string[] {
  const tags = new Set(nodes.flatMap((node) => node.tags));
  return [
    'all',
    ...nodes.map(({ name }) => name),
    ...[...tags].map((tag) => `@${tag}`),
    ...profiles.map(({ name }) => `%${name}`),
  ];
}
