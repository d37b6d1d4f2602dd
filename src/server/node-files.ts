// Serves per-node files over HTTP: the overlays and closed files of an in-memory root, the reinstall program, and
// signatures.

import { statSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { gunzip } from 'node:zlib';
import type { Ipv4 } from '../base/addresses.ts';
import { readInput } from '../base/files/read-input.ts';
import type { HttpResponse } from '../boot/http/responses.ts';
import type { HttpRequest } from '../boot/http/server.ts';
import { imagesDirectory } from '../config/directory.ts';
import type { Node } from '../config/farm.ts';
import { readImageKey, signBytes } from '../image/sign.ts';
import type { Images } from '../image-store/images.ts';
import type { BootSessions } from '../nodes/machines/boot-sessions.ts';
import type { OverlayAccess } from '../nodes/machines/overlay-access.ts';
import type { StreamedRoots } from '../nodes/machines/streamed-roots.ts';
import type { LiveFarm } from '../overlays/live.ts';
import type { RamRoots } from './ram-roots.ts';

/** Path of the image signing key (PEM), created by `farm image build --sign`. */
export const imageKeyFile = 'state/image-key';

/**
 * Path of the program that `farm boot <node> reinstall` runs on a node: a script for busybox sh, or any static program.
 */
export const reinstallFile = 'overlays/reinstall';

const nodePath =
  /^\/boot\/(?:([a-z0-9-]+)|(medium|stream)\/([\w.-]+\/[0-9a-f]{12}))\/(overlay\.tar(?:\.gz)?|reinstall)(\.sig)?$/i;

const packedRootPath = /^\/images\/([\w.-]+\/[0-9a-f]{12})\/root\.squashfs$/;

/** The User-Agent of busybox wget, which the initramfs of every version uses. */
const initramfsUserAgent = 'Wget';

/**
 * Served instead of the reinstall program unless the node is booting. An initramfs that receives it reauthenticates and
 * retries.
 */
const withheldProgram = Buffer.from(
  '#!/bin/sh\necho "the server gives the reinstall program only to a booting node" >&2\nexit 1\n',
);

interface NodeFileSources {
  readonly live: LiveFarm;
  readonly images: Images;
  readonly ramRoots: RamRoots;
  readonly access: OverlayAccess;
  readonly sessions: BootSessions;
  readonly streamedRoots: Pick<StreamedRoots, 'note'>;
}

/**
 * Serves `/boot/<node>/overlay.tar[.gz]` and `/boot/<node>/reinstall`, and their `.sig`, only to that node. Outside a
 * boot, the overlay has only world-readable files. Boot media use `medium/<image>/<version>` for `<node>`, and streamed
 * roots `stream/<image>/<version>`. Returns undefined if not found. Throws `FarmError` `overlay.size`, `image.*`.
 */
export async function nodeFile(
  sources: NodeFileSources,
  request: HttpRequest,
  client: Ipv4,
): Promise<HttpResponse | undefined> {
  const node = sources.live.published.byAddress.get(client);
  if (node === undefined) return undefined;
  const [, version] = packedRootPath.exec(request.path) ?? [];
  return version === undefined ? overlayOrProgram(sources, request, node) : closedRoot(sources, node, version);
}

/** Returns undefined unless it is a regular file, since a pipe would stop the server. Throws `file.too-large`. */
export function readReinstallProgram(directory: string): Buffer | undefined {
  const path = join(directory, reinstallFile);
  return statSync(path, { throwIfNoEntry: false })?.isFile() ? readInput(path, 'data') : undefined;
}

async function overlayOrProgram(
  { live, images, ramRoots, access, sessions, streamedRoots }: NodeFileSources,
  request: HttpRequest,
  node: Node,
): Promise<HttpResponse | undefined> {
  const [, name, source, named, file, suffix] = nodePath.exec(request.path) ?? [];
  if (named === undefined && name !== node.name) return undefined;
  if (source === 'medium' && named !== undefined && !images.exists(named))
    return {
      kind: 'error',
      status: 410,
      message: `the farm has no image ${named} any more, which this boot medium needs`,
      hint: 'make the medium again: farm media iso --all',
    };
  const isSignature = suffix !== undefined;
  if (file?.toLowerCase() === 'reinstall') {
    const program = readReinstallProgram(live.directory);
    const isWithheld = program !== undefined && !access.isBooting(node);
    return bytesOrSignature(live, isWithheld ? withheldProgram : program, isSignature);
  }

  const version = named ?? sessions.nextVersion(node);
  if (version === undefined || !images.exists(version)) return undefined;
  const withSecrets = isSignature ? access.wasGranted(node.name) : request.method === 'GET' && access.grant(node);
  // After a server restart, an initramfs would get a root without keys. Refuse, so that it repeats DHCP and retries.
  if (!withSecrets && request.headers['user-agent'] === initramfsUserAgent)
    return {
      kind: 'error',
      status: 403,
      message: `the server has not seen ${node.name} begin a boot`,
      hint: 'no action is needed: a booting node tries again by itself',
    };
  if (source === 'stream' && withSecrets && !isSignature) streamedRoots.note(node.address, version);
  const archive = await ramRoots.archive(version, node, withSecrets);
  const isPacked = archive === undefined || file?.toLowerCase().endsWith('.gz');
  return bytesOrSignature(live, isPacked ? archive : await promisify(gunzip)(archive), isSignature);
}

/** Serves a packed root that has closed files to the initramfs of a node that runs it. Others are boot files. */
function closedRoot({ live, images, access }: NodeFileSources, node: Node, version: string): HttpResponse | undefined {
  const root = images.exists(version) ? images.packedRoot(version) : undefined;
  if (root === undefined || root.isPublic) return undefined;
  const isOwn = node.profile.root === 'ram' && version.startsWith(`${node.profile.image}/`);
  if (isOwn && access.isBooting(node))
    return { kind: 'file', directory: imagesDirectory(live.directory), path: `${version}/${root.file}` };
  return {
    kind: 'error',
    status: 403,
    message: `the root of ${version} has files that not everybody may read, so a node gets it only while it boots into it`,
  };
}

/** Returns a file, or its signature by the image key. */
export function bytesOrSignature(
  live: LiveFarm,
  bytes: Buffer | undefined,
  isSignature: boolean,
): HttpResponse | undefined {
  if (bytes === undefined) return undefined;
  const type = 'application/octet-stream';
  if (!isSignature) return { kind: 'bytes', bytes, type };
  const key = readImageKey(join(live.directory, imageKeyFile));
  return key === undefined ? undefined : { kind: 'bytes', bytes: signBytes(key, bytes), type };
}
