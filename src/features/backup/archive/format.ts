// The format of the archive, which holds the users' files that restic cannot take. It is a walk of `shared`: a series
// of records, each a length of four bytes and that much JSON. No record has a path, only a name in the directory that
// the walk has entered. tar would do for sparse files, but cannot extract a path beyond PATH_MAX.
import * as z from 'zod';
import { WireError } from '../../../base/errors.ts';
import { readJson } from '../../../base/json/read.ts';

/** The archive's name in its snapshot. */
export const archiveName = 'farm-archive';

/** Names and link targets have one character per byte. */
const name = z.string().regex(/^(?!\.\.?$)[^/\0]+$/);
const nanoseconds = z.string().regex(/^-?\d+$/);

const attributesSchema = z.object({
  mode: z.int(),
  uid: z.int(),
  gid: z.int(),
  mtimeNs: nanoseconds,
  /** The extended attributes, among them ACLs, as names and base64 values. */
  extended: z.array(z.tuple([z.string(), z.string()])),
});
export type Attributes = z.infer<typeof attributesSchema>;

const entry = { name, attributes: attributesSchema };

const recordSchema = z.discriminatedUnion('kind', [
  /** Enters a directory. restic has stored one that `isParent`, but not all of its entries. */
  z.object({ kind: z.literal('directory'), ...entry, isParent: z.boolean() }),
  /** Enters a file, whose `data` follows. Hard links have the same `inode`, and each has the data. */
  z.object({
    kind: z.literal('file'),
    ...entry,
    size: z.int(),
    inode: z
      .string()
      .regex(/^[\d.]+$/)
      .optional(),
  }),
  /** Is followed by `length` bytes. The rest of the file is holes. */
  z.object({ kind: z.literal('data'), offset: z.int(), length: z.int() }),
  /** Leaves the file or directory. A file that could not be read to its end `isBroken`. */
  z.object({ kind: z.literal('leave'), isBroken: z.boolean().optional() }),
  z.object({ kind: z.literal('symlink'), ...entry, target: z.string() }),
  /** A FIFO or a device. */
  z.object({ kind: z.literal('special'), ...entry, major: z.int(), minor: z.int() }),
  z.object({ kind: z.literal('end') }),
]);
export type ArchiveRecord = z.infer<typeof recordSchema>;

export function encodeRecord(record: ArchiveRecord): Buffer {
  const json = Buffer.from(JSON.stringify(record));
  const length = Buffer.alloc(4);
  length.writeUInt32BE(json.length);
  return Buffer.concat([length, json]);
}

export function damaged(how: string): WireError {
  return new WireError('archive', 0, `the archive ${how}`);
}

/** Reads records and their data from a stream. Throws `WireError` for one that is damaged or ends early. */
export class ArchiveReader {
  private readonly chunks: AsyncIterator<Buffer>;
  private rest: Buffer = Buffer.alloc(0);

  constructor(stream: AsyncIterable<Buffer>) {
    this.chunks = stream[Symbol.asyncIterator]();
  }

  async record(): Promise<ArchiveRecord> {
    const json = await this.bytes((await this.bytes(4)).readUInt32BE());
    const record = readJson(json.toString(), (value) => recordSchema.safeParse(value).data);
    if (record === undefined) throw damaged('has an unknown record');
    return record;
  }

  async bytes(length: number): Promise<Buffer> {
    const parts = [this.rest];
    for (let have = this.rest.length; have < length;) {
      const next = await this.chunks.next();
      if (next.done === true) throw damaged('ends early');
      parts.push(next.value);
      have += next.value.length;
    }
    const all = parts.length === 1 ? this.rest : Buffer.concat(parts);
    this.rest = all.subarray(length);
    return all.subarray(0, length);
  }
}
