// Reads the tar of a root file system (POSIX.1-2017 pax, as GNU tar writes it) into a RootWriter, entry by entry.
import type { Readable } from 'node:stream';
import { FarmError } from '../../base/errors.ts';
import type { ExtendedAttributes } from '../formats/extended-attributes.ts';
import { readTar, type StreamedMember } from '../formats/tar-reader.ts';
import { metadataOf, type RootWriter } from './root-writer.ts';

export interface UnpackOptions {
  /** Maps an archive path to a writer and destination; undefined skips it. */
  readonly route: (path: string) => { readonly writer: RootWriter; readonly path: string } | undefined;
  /** Called after each entry with the number of entries so far. */
  readonly onEntry: (count: number) => void;
}

export interface Unpacked {
  /** Extended attributes by path; not available over NFSv3. */
  readonly attributes: ReadonlyMap<string, ExtendedAttributes>;
  /** Sorted paths that have extended attributes or ACLs. */
  readonly lost: readonly string[];
}

/** Reads the stream to its end. Throws `WireError` (`tar.*`), `FarmError` (`image.*`). */
export async function unpack(tar: Readable, options: UnpackOptions): Promise<Unpacked> {
  const lost: string[] = [];
  const attributes = new Map<string, ExtendedAttributes>();
  const chunks = tar[Symbol.asyncIterator]();
  const unclosed = { [Symbol.asyncIterator]: () => ({ next: () => chunks.next() }) }; // stays open after the end marker
  let count = 0;
  for await (const member of readTar(unclosed)) {
    const path = normalise(member.path);
    const destination = options.route(path);
    if (destination !== undefined) {
      await put(destination.writer, destination.path, member, options);
      if (member.attributes.size > 0 || member.acl) lost.push(path);
      if (member.attributes.size > 0) attributes.set(path, member.attributes);
    }
    count += 1;
    options.onEntry(count);
  }
  for await (const _ of unclosed); // drain trailing padding
  return { attributes, lost: lost.sort() };
}

async function put(writer: RootWriter, path: string, member: StreamedMember, options: UnpackOptions): Promise<void> {
  const metadata = metadataOf(member);
  switch (member.kind) {
    case 'file':
      return writer.addFile(path, metadata, member.content);
    case 'directory':
      return writer.addDirectory(path, metadata);
    case 'symlink':
      return writer.addSymlink(path, metadata, member.target);
    case 'link': {
      const to = options.route(normalise(member.target));
      if (to?.writer !== writer)
        throw new FarmError('image.tar', `${path} is a hard link to ${member.target}, which is left out`);
      return writer.addLink(path, to.path);
    }
    case 'fifo':
      return writer.addSpecial(path, metadata, member.kind, undefined);
    case 'character':
    case 'block':
      return writer.addSpecial(path, metadata, member.kind, member.device);
  }
}

/** Turns `./usr/bin/` into `usr/bin`, and `./` into `.`. */
function normalise(path: string): string {
  const trimmed = path.replace(/^(\.?\/)+/, '').replace(/(?<!\/)\/+$/, '');
  return trimmed === '' ? '.' : trimmed;
}
