// Finds the files of an OCI layout (image-layout.md) or a `docker save`, in a directory or in a tar.
import { closeSync, constants, fstatSync, openSync, readSync } from 'node:fs';
import { posix } from 'node:path';
import { FarmError, hasCode, WireError } from '../../base/errors.ts';
import { readTar } from '../formats/tar-reader.ts';
import { maxDocumentBytes } from './documents.ts';
import { type Span, spanBytes } from './layer.ts';

/** Locates a file by its path in the layout or archive. */
export type ContainerFiles = (path: string) => Span | undefined;

export function filesOfDirectory(directory: string): ContainerFiles {
  return (path) => {
    const fullPath = posix.join(directory, posix.join('/', path));
    try {
      // O_NONBLOCK: opening a FIFO must not wait for its writer.
      const fd = openSync(fullPath, constants.O_RDONLY | constants.O_NONBLOCK);
      const stats = fstatSync(fd);
      closeSync(fd);
      return stats.isFile() ? { path: fullPath, offset: 0, size: stats.size } : undefined;
    } catch (error) {
      if (hasCode(error, ['ENOENT', 'ENOTDIR'])) return undefined;
      throw error;
    }
  };
}

/** The most members of an archive. Real archives have a few hundred at most. */
const maxMembers = 100_000;
/** The most links that are followed. Old versions of `docker save` use symlinks for duplicate layers. */
const maxLinkHops = 8;

/** Indexes an uncompressed archive in one pass. Throws `FarmError` `image.source`. */
export async function filesOfArchive(archive: Span, signal: AbortSignal): Promise<ContainerFiles> {
  const spans = new Map<string, Span>();
  const links = new Map<string, string>();
  try {
    let count = 0;
    for await (const { path, kind, at, size, target } of readTar(spanBytes(archive, signal))) {
      count += 1;
      if (count > maxMembers)
        throw new FarmError(
          'image.source',
          `${archive.path} has more than ${maxMembers} files, too many for an archive of container images`,
        );
      const name = posix.join('/', path);
      if (kind === 'file' && at !== undefined)
        spans.set(name, { path: archive.path, offset: archive.offset + at, size });
      else if (kind === 'symlink') links.set(name, posix.resolve(posix.dirname(name), target));
      else if (kind === 'link') links.set(name, posix.join('/', target));
    }
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    throw new FarmError(
      'image.source',
      `${archive.path} is not a complete tar: ${error.message}`,
      'recreate the archive',
      error,
    );
  }
  return (path) => {
    let name: string | undefined = posix.join('/', path);
    for (let hops = 0; name !== undefined && hops <= maxLinkHops; hops += 1) {
      const span = spans.get(name);
      if (span !== undefined) return span;
      name = links.get(name);
    }
    return undefined;
  };
}

/** Reads a whole file. Throws `FarmError` `image.oci`. */
export function readDocument({ path, offset, size }: Span, what: string): Buffer {
  if (size > maxDocumentBytes)
    throw new FarmError('image.oci', `${what} has ${size} bytes, too many for the metadata of a container image`);
  const bytes = Buffer.alloc(size);
  const fd = openSync(path, 'r');
  try {
    const read = readSync(fd, bytes, 0, size, offset);
    if (read === size) return bytes;
  } finally {
    closeSync(fd);
  }
  throw new FarmError('image.oci', `${what} ends too soon`);
}
