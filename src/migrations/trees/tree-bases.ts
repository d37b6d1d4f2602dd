// Finds the bases that the conversion of a private tree compares it with: its image's versions, under today's overlays.
import { FarmError } from '../../base/errors.ts';
import { readKey } from '../../config/edit/key-file.ts';
import { orphanTagClient, tagClient } from '../../config/farm.ts';
import { trustInForce } from '../../config/trust-in-force.ts';
import { imageHistory } from '../../image-store/image-history.ts';
import { Images } from '../../image-store/images.ts';
import { storedVersionsOf } from '../../image-store/stored-images.ts';
import type { LiveFarmOptions } from '../../overlays/live.ts';
import { readFarm } from '../../overlays/reading.ts';
import type { Base } from '../../vfs/base.ts';
import type { TagClient } from '../../vfs/tags/tags.ts';
import type { StoredBase } from './infer-origins.ts';

/** The built-in overlays, programs and accounts that farm adds to the administrator's overlay. */
export type BuiltIn = Pick<LiveFarmOptions, 'builtinOverlays' | 'programFiles' | 'accounts'>;

export interface Bases {
  /** The version that the tree records, or else the one that the node would boot. */
  readonly base: Base;
  readonly client: TagClient;
  /** In the order of `Past`. */
  readonly versions: readonly StoredBase[];
}

/** Takes a node's name and the version that its tree records. Throws `image.missing` and `config.*`. */
export type TreeBases = (node: string, recorded: string) => Bases;

/** Reads nothing before the first call, since most farms have no tree to convert. */
export function treeBases(directory: string, builtIn: BuiltIn): TreeBases {
  let find: TreeBases | undefined;
  return (node, recorded) => {
    find ??= readBases(directory, builtIn);
    return find(node, recorded);
  };
}

function readBases(directory: string, { builtinOverlays, programFiles, accounts }: BuiltIn): TreeBases {
  const inForce = { key: readKey(directory), trust: trustInForce(directory) };
  const { farm, files } = readFarm({ directory, builtinOverlays, accounts, ...inForce, before: new Map() });
  const images = new Images(directory, [...files, ...programFiles]);
  const load = imageHistory(images);
  return (name, recorded) => {
    const node = farm.nodes.find((each) => each.name === name);
    const image = recorded.slice(0, recorded.indexOf('/'));
    const current = images.current(node?.profile.image ?? image);
    const base = load(recorded) ?? (current === undefined ? undefined : load(current));
    if (base === undefined)
      throw new FarmError(
        'image.missing',
        `${name} has booted ${recorded}, which is gone, and its image has no current version`,
        `put images/${recorded} back, or build the image`,
      );
    const versions = storedVersionsOf(directory, image)
      .toSorted((one, other) => Number(other.name === recorded) - Number(one.name === recorded))
      .map(({ name: version, builtMs }) => ({ builtMs, load: () => load(version) }));
    return { base, client: node === undefined ? orphanTagClient(name) : tagClient(farm, node), versions };
  };
}
