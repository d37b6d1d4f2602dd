// Serves the files of one node by HTTP: the overlays for a root in memory, the reinstall program, and signatures.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Ipv4 } from '../base/addresses.ts';
import { systemCode } from '../base/errors.ts';
import type { HttpAnswer } from '../boot/http/answers.ts';
import { overlayArchive } from '../image/making/overlay-archive.ts';
import { readImageKey, signBytes } from '../image/sign.ts';
import { type Node, tagClient } from './config/farm.ts';
import type { Images } from './images/images.ts';
import type { LiveFarm } from './published/live.ts';

/** Path of the key that signs images, in PEM. `farm image build --sign` makes it. */
export const imageKeyFile = 'state/image-key';

/** Path of the program that `farm boot <node> reinstall` runs on a node: a script for busybox sh, or any static program. */
export const reinstallFile = 'overlays/reinstall';

const nodePath = /^boot\/(?:([a-z0-9-]+)|medium\/([\w.-]+\/[0-9a-f]{12}))\/(overlay\.tar|reinstall)(\.sig)?$/i;

/**
 * Answers `boot/<node>/overlay.tar`, `boot/<node>/reinstall` and the `.sig` of each, to the address of that node alone: an overlay has the
 * cluster's key in it. A boot medium knows no node's name, and has `medium/<image>/<version>` in its place.
 * Returns undefined if there is no such file for this client. Throws `FarmError` `overlay.size`, `image.*`.
 */
export function nodeFile(live: LiveFarm, images: Images, path: string, client: Ipv4): HttpAnswer | undefined {
  const node = live.published.byAddress.get(client);
  const [, name, ofMedium, file, suffix] = nodePath.exec(path) ?? [];
  if (node === undefined || (ofMedium === undefined && name !== node.name)) return undefined;
  if (ofMedium !== undefined && images.image(ofMedium) === undefined)
    return { kind: 'error', status: 410, message: `the farm has no image ${ofMedium} any more`, hint: 'make the medium again: farm media iso --all' };
  const version = ofMedium ?? images.current(node.profile.image);
  const bytes = file === 'reinstall' ? readIfThere(join(live.directory, reinstallFile)) : overlay(live, images, node, version);
  if (bytes === undefined || suffix === undefined) return bytes === undefined ? undefined : { kind: 'bytes', bytes, type: 'application/octet-stream' };
  const key = readImageKey(join(live.directory, imageKeyFile));
  return key === undefined ? undefined : { kind: 'bytes', bytes: signBytes(key, bytes), type: 'application/octet-stream' };
}

function overlay(live: LiveFarm, images: Images, node: Node, version: string | undefined): Buffer | undefined {
  const base = version === undefined ? undefined : images.base(version);
  return base === undefined ? undefined : overlayArchive(base, tagClient(live.published.farm, node));
}

function readIfThere(path: string): Buffer | undefined {
  try {
    return readFileSync(path);
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return undefined;
    throw error;
  }
}
