// Tells which image version lies under a node's private tree now, and which will after its next boot.
import { FarmError } from '../base/errors.ts';
import { privateDirectory } from '../config/directory.ts';
import type { Farm, Node } from '../config/farm.ts';
import type { Images, ImageVersion } from '../image-store/images.ts';
import type { Base } from '../vfs/base.ts';
import { lastVersion } from '../vfs/private/read-private.ts';

/** Returns the version over which a node's tree is changed; undefined if it has no tree. Throws `image.missing`. */
export function versionOfTree(farm: Farm, images: Images, node: Node): ImageVersion | undefined {
  const booted = lastVersion(privateDirectory(farm.directory, node.name));
  return booted === undefined || images.base(booted) !== undefined ? booted : nextBase(images, node).version;
}

export function currentBase(images: Images, { profile }: Node): Base | undefined {
  const version = images.current(profile.image);
  return version === undefined ? undefined : images.base(version);
}

export function nextBase(images: Images, node: Node): Base {
  const { name, profile } = node;
  const base = currentBase(images, node);
  if (base !== undefined) return base;
  throw new FarmError(
    'image.missing',
    `image ${profile.image} of ${name} is not there`,
    `build it: farm image build ${profile.image}`,
  );
}
