// Implements `farm explain` from a node's image, overlays and private tree, without disturbing a running server.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { FarmError } from '../../base/errors.ts';
import { didYouMean } from '../../base/validation-errors.ts';
import { privateDirectory, sharedDirectory } from '../../config/directory.ts';
import { requireOwnDisks } from '../../config/disks/missing.ts';
import { type Node, tagClient } from '../../config/farm.ts';
import { imageHistory } from '../../image-store/image-history.ts';
import { Images, type ImageVersion } from '../../image-store/images.ts';
import { makeImageHint } from '../../image-store/make-image-hint.ts';
import type { Published } from '../../overlays/live.ts';
import { PrivateState } from '../../vfs/private/private-state.ts';
import { lastVersion, readPrivateOver } from '../../vfs/private/read-private.ts';
import type { TreeUser } from '../../vfs/tree.ts';
import { type Layers, rootLayerObject } from './explain-layers.ts';
import { explainPath, type MountLookup, type PathExplanation } from './explain-path.ts';
import { sharedLayerObject } from './explain-shared.ts';

export interface PathQuery {
  readonly node: string;
  readonly path: string;
  /** The user on the node who opens the path, for the tags of a shared path; undefined for any other user. */
  readonly user?: TreeUser;
}

/** Where systemd mounts kernel and memory file systems. */
const ownMounts = ['/proc', '/sys', '/dev', '/run', '/tmp'];

const emptyPrivateState = new PrivateState();

/** A node's root as served: image, overlays and private tree. */
export interface NodeRoot {
  readonly node: Node;
  readonly layers: Layers;
  /** The image version that the node runs, or would run. */
  readonly version: ImageVersion;
  readonly booted: ImageVersion | undefined;
  readonly current: ImageVersion | undefined;
}

/**
 * Loads a node's root. Throws `node.unknown`, `disk.missing`, `image.missing`, and image or journal
 * corruption errors.
 */
export function nodeRoot(
  directory: string,
  { farm, byName, overlay }: Pick<Published, 'farm' | 'byName' | 'overlay'>,
  name: string,
): NodeRoot {
  const node = byName.get(name);
  if (node === undefined) {
    const names = [...byName.keys()];
    throw new FarmError(
      'node.unknown',
      `there is no node ${name}${didYouMean(name, names)}`,
      'farm status lists the nodes',
    );
  }
  requireOwnDisks(directory, [join('images', node.profile.image)]);
  const images = new Images(directory, overlay);
  const home = privateDirectory(directory, node.name);
  const current = images.current(node.profile.image);
  const inMemory = node.profile.root !== 'nfs';
  const booted = inMemory ? undefined : lastVersion(home);
  const version = booted ?? current;
  const base = version === undefined ? undefined : images.base(version);
  const image = version === undefined ? undefined : images.image(version);
  if (version === undefined || base === undefined || image === undefined) {
    const missing = version ?? node.profile.image;
    throw new FarmError(
      'image.missing',
      `image ${missing} of ${node.name} is not there`,
      `make it with: ${makeImageHint(farm.directory, node.profile.image)}`,
    );
  }
  const client = tagClient(farm, node);
  const written = inMemory ? emptyPrivateState : readPrivateOver(home, base, client, imageHistory(images)).state;
  return { node, layers: { base, image, written, client, contents: join(home, 'content') }, version, booted, current };
}

/** Explains a path. Throws as `nodeRoot` does. */
export function explainNode(directory: string, published: Published, query: PathQuery): PathExplanation {
  const { node, layers, version, booted, current } = nodeRoot(directory, published, query.node);
  const client = { ...layers.client, ...(query.user && { user: query.user }) };
  const root = rootLayerObject(layers);
  const crossing: MountLookup = (path) => {
    const shared = node.profile.shared.find((each) => each.path === `/${path}`);
    if (shared === undefined) return undefined;
    requireOwnDisks(directory, [sharedDirectory('', shared.path)]);
    const place = sharedDirectory(directory, shared.path);
    const message = 'shared by all nodes of the profile';
    if (!existsSync(place))
      return { place: undefined, missing: 'it is shared, and made when the first node mounts it', says: message };
    return {
      place: sharedLayerObject(Buffer.from(place).toString('latin1'), shared.tags ? client : undefined),
      says: message,
    };
  };
  const why = explainPath(root, Buffer.from(query.path).toString('latin1'), crossing);
  const mounted = ownMounts.filter((name) =>
    why.components.some(({ path }) => path === name || path.startsWith(`${name}/`)),
  );
  return {
    node: node.name,
    path: query.path,
    image: version,
    ...why,
    notes: notesOf(node, { version, booted, current, mounted }),
  };
}

interface NoteContext {
  readonly version: string;
  readonly booted: string | undefined;
  readonly current: string | undefined;
  readonly mounted: readonly string[];
}

function notesOf({ profile }: Node, { version, booted, current, mounted }: NoteContext): readonly string[] {
  return [
    ...(profile.root !== 'nfs'
      ? ["the node's root is in memory, so this shows what it downloads at boot, without its later changes"]
      : []),
    ...(booted !== undefined && current !== undefined && current !== version
      ? [`it runs ${version}; its next boot is from ${current}`]
      : []),
    ...mounted.map(
      (name) =>
        `a running node mounts its own file system on ${name}, so it sees other files there than the server has`,
    ),
  ];
}
