// Parses an import source: a path, a skopeo-style transport or a registry reference.
import { existsSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { FarmError } from '../../base/errors.ts';
import { readTar } from '../formats/tar-reader.ts';
import { decompressed } from '../root/decompress.ts';
import { type RootSource, rootSource } from '../root/root-source.ts';
import type { Platform } from './documents.ts';
import { spanBytes } from './layer.ts';
import { type ImageReference, parseReference } from './reference.ts';

export type ContainerLocation =
  | { readonly kind: 'layout' | 'archive'; readonly path: string }
  | { readonly kind: 'registry'; readonly reference: ImageReference; readonly plain: boolean };

export interface ContainerSource {
  readonly kind: 'container';
  readonly place: ContainerLocation;
  readonly platform: Platform;
  /** Name of the image, if a layout or archive has several. */
  readonly tag: string | undefined;
  /** Maximum unpacked size. */
  readonly maxBytes: number;
}

const hint =
  'name a root directory, a tar of one, an OCI layout, an archive of docker save, or an image with its registry: docker.io/library/debian:13';

/** Resolves `text` to a root file system or container image. Throws `FarmError` `image.source`, `image.reference`. */
export async function resolveImportSource(
  text: string,
  insecure: boolean,
  about: Omit<ContainerSource, 'kind' | 'place'>,
  signal: AbortSignal,
): Promise<RootSource | ContainerSource> {
  const place = await locateContainer(text, insecure, signal);
  if (place !== undefined) return { kind: 'container', place, ...about };
  const root = rootSource(resolve(text));
  return root.kind === 'tar' ? { ...root, maxBytes: about.maxBytes } : root;
}

async function locateContainer(
  text: string,
  insecure: boolean,
  signal: AbortSignal,
): Promise<ContainerLocation | undefined> {
  const [, transport = '', rest = ''] = /^(oci|oci-archive|docker-archive|docker|https?):(.*)$/.exec(text) ?? [];
  switch (transport) {
    case 'docker':
    case 'http':
    case 'https':
      if (!rest.startsWith('//')) break;
      return { kind: 'registry', reference: parseReference(rest.slice(2)), plain: insecure || transport === 'http' };
    case 'oci':
      return { kind: 'layout', path: existing(rest) };
    case 'oci-archive':
    case 'docker-archive':
      return { kind: 'archive', path: existing(rest) };
  }
  if (existsSync(text)) return atPath(resolve(text), signal);
  const first = text.includes('/') ? text.slice(0, text.indexOf('/')) : '';
  if (first === 'localhost' || (/[.:]/.test(first) && !/^\.{1,2}$/.test(first)))
    return { kind: 'registry', reference: parseReference(text), plain: insecure };
  throw new FarmError('image.source', `there is no ${text}`, hint);
}

function existing(path: string): string {
  if (existsSync(path)) return resolve(path);
  throw new FarmError('image.source', `there is no ${path}`, hint);
}

async function atPath(path: string, signal: AbortSignal): Promise<ContainerLocation | undefined> {
  if (statSync(path).isDirectory())
    return existsSync(join(path, 'oci-layout')) && existsSync(join(path, 'index.json'))
      ? { kind: 'layout', path }
      : undefined;
  return (await isImageArchive(path, signal)) ? { kind: 'archive', path } : undefined;
}

/** First member of an image archive from skopeo, podman, buildah or docker. No root file system starts with these. */
const archiveMember =
  /^(?:\.?\/)*(?:blobs(?:\/.*)?|oci-layout|index\.json|manifest\.json|repositories|[0-9a-f]{64}(?:\/.*|\.json|\.tar)?)$/;

async function isImageArchive(path: string, signal: AbortSignal): Promise<boolean> {
  const { size } = statSync(path);
  try {
    for await (const member of readTar(decompressed(spanBytes({ path, offset: 0, size }, signal)))) {
      if (/^(?:\.?\/)*\.?$/.test(member.path)) continue;
      return archiveMember.test(member.path);
    }
    return false;
  } catch {
    signal.throwIfAborted();
    return false; // the plain tar import will report the error
  }
}
