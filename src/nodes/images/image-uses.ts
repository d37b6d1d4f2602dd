// Determines which image versions are in use and which can be removed. Pure.

import type { Farm } from '../../config/farm.ts';
import { foldNames } from '../../config/host-range.ts';
import type { ImageVersion } from '../../image-store/images.ts';
import type { StoredImage } from '../../image-store/stored-images.ts';
import type { NodeStatus } from '../machines/status-response.ts';
import type { HeldVersion } from './boot-versions.ts';

/** Names of the nodes that need one version. */
export interface VersionUses {
  /** Excludes nodes with `root: ram`, which no longer need the version. */
  readonly running: readonly string[];
  /** Powered-off or removed nodes whose private trees are based on this version. */
  readonly written: readonly string[];
  /** The reasons for which features hold the version; absent if none does. */
  readonly held?: readonly string[];
  /** The same for features that only keep it in reserve. */
  readonly spare?: readonly string[];
  /** The nodes that a feature gives this version at their next boot. */
  readonly bootedBy?: readonly string[];
}

export type ImageUses = ReadonlyMap<ImageVersion, VersionUses>;

const noUses: VersionUses = { running: [], written: [] };

export function usesOf(uses: ImageUses, version: ImageVersion): VersionUses {
  return uses.get(version) ?? noUses;
}

/**
 * Returns the nodes that need each version. `recorded` maps each node to the version its private tree last used, and
 * `streamed` to the version that its last boot streamed.
 */
export function imageUses(
  recorded: ReadonlyMap<string, ImageVersion>,
  nodes: readonly Pick<NodeStatus, 'name' | 'stage'>[],
  held: readonly HeldVersion[] = [],
  streamed: ReadonlyMap<string, ImageVersion> = new Map(),
): ImageUses {
  const on = new Set(nodes.filter(({ stage }) => stage !== 'off' && stage !== 'silent').map(({ name }) => name));
  const uses = new Map<ImageVersion, VersionUses & { running: string[]; written: string[] }>();
  for (const [node, version] of recorded) {
    const use = uses.getOrInsertComputed(version, () => ({ running: [], written: [] }));
    (on.has(node) && !streamed.has(node) ? use.running : use.written).push(node);
  }
  // A silent node may only be waiting for the server, and would wait for ever without its version.
  for (const { name, stage } of nodes) {
    const version = stage === 'off' ? undefined : streamed.get(name);
    if (version !== undefined)
      uses.getOrInsertComputed(version, () => ({ running: [], written: [] })).running.push(name);
  }
  for (const { version, reason, isSpare, bootedBy = [] } of held) {
    const use = uses.get(version) ?? { running: [], written: [] };
    const kind = isSpare === true ? 'spare' : 'held';
    uses.set(version, {
      ...use,
      [kind]: [...(use[kind] ?? []), reason],
      bootedBy: [...(use.bootedBy ?? []), ...bootedBy],
    });
  }
  return uses;
}

/** Returns the names of the nodes that boot from this image next time. */
export function bootsNext(farm: Pick<Farm, 'nodes'>, image: string): readonly string[] {
  return farm.nodes.filter(({ profile }) => profile.image === image).map(({ name }) => name);
}

export function profilesUsingImage(farm: Pick<Farm, 'profiles'>, image: string): readonly string[] {
  return farm.profiles.filter((profile) => profile.image === image).map(({ name }) => name);
}

/** Describes why nodes need a version; empty if unused. */
export function nodeReasons({ running, written, held = [] }: VersionUses): readonly string[] {
  return [
    ...(running.length === 0 ? [] : [`${foldNames(running)} ${running.length === 1 ? 'runs' : 'run'} from it`]),
    ...(written.length === 0 ? [] : [`the private files of ${foldNames(written)} are based on it`]),
    ...held,
  ];
}

export interface VersionRetention {
  readonly version: string;
  /** Reasons to keep the version; empty if removable. */
  readonly why: readonly string[];
}

/** Returns each version's retention reasons. The newest `keep` are always kept. */
export function planRetention(
  image: Pick<StoredImage, 'name' | 'versions' | 'current' | 'previous'> & Partial<Pick<StoredImage, 'staged'>>,
  uses: ImageUses,
  keep: number,
): readonly VersionRetention[] {
  return image.versions.map(({ version }, position) => ({
    version,
    why: [
      ...(version === image.current ? ['current'] : []),
      ...(version === image.previous ? ['previous: farm image rollback goes back to it'] : []),
      ...(version === image.staged ? ['staged'] : []),
      ...nodeReasons(usesOf(uses, `${image.name}/${version}`)),
      ...(usesOf(uses, `${image.name}/${version}`).spare ?? []),
      ...(position < keep ? [keep === 1 ? 'the newest' : `one of the newest ${keep}`] : []),
    ],
  }));
}
