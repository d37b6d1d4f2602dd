// Stores the numbered objects of a disk tree outside of the JavaScript heap.
// An object takes some 60 bytes, so that a small machine has room for a million.
import { ByteReader, ByteWriter } from '../../base/bytes.ts';
import type { Kind, Name, ObjectId } from '../tree.ts';
import type { ExactTime, ExactTimes, Identity } from './object.ts';

/** A name in a directory, under which an object was seen. */
export interface Place {
  readonly parent: ObjectId;
  readonly name: Name;
}

/** An object that has a number. */
export interface KnownObject {
  readonly id: ObjectId;
  readonly identity: Identity;
  readonly kind: Kind;
  /** Places where the object was seen, the latest first. Other programs may have moved it since. */
  places: readonly Place[];
  times: ExactTimes | undefined;
}

export const kinds: readonly Kind[] = ['file', 'directory', 'symlink', 'block', 'character', 'fifo', 'socket'];

// A record: | next by number | next by identity | number | length | identity, kind, times, places |. The first four have 32 bits.
// The number of a removed record is 0.
const nextByNumber = 0;
const nextByIdentity = 4;
const numberAt = 8;
const lengthAt = 12;
const headerBytes = 16;

/** First size of the memory for records, in bytes. */
const leastBytes = 1 << 16;
/** Bytes of memory for each chain of the hash tables: about one record. */
const bytesPerChain = 64;

/** Bytes of older records that are moved for each byte that is stored, so that all have moved long before the new memory is full. */
const movedPerByte = 8;

export class ObjectTable {
  private current = new Records(leastBytes);
  /** The memory that became full. Its records move a few at a time, because a million at once would keep all clients waiting. */
  private older: Records | undefined;

  /** Number of objects. */
  get count(): number {
    return this.current.count + (this.older?.count ?? 0);
  }

  get(id: ObjectId): KnownObject | undefined {
    return this.current.get(id) ?? this.older?.get(id);
  }

  find(identity: Identity): KnownObject | undefined {
    return this.current.find(identity) ?? this.older?.find(identity);
  }

  /** Stores an object in the place of the one that had its number. */
  put(object: KnownObject): void {
    this.drop(object.id);
    const record = encode(object);
    this.older?.moveTo(this.current, movedPerByte * record.length);
    if (this.older?.count === 0) this.older = undefined;
    if (!this.current.hasRoom(record.length)) {
      this.older = this.current;
      this.current = new Records(Math.max(leastBytes, 2 * (this.older.liveBytes + record.length)));
      this.older.successor = this.current;
    }
    this.current.append(record);
  }

  drop(id: ObjectId): void {
    this.current.drop(id);
    this.older?.drop(id);
  }

  /** Yields the numbers of all objects. If the table is changed meanwhile, a number can come again. */
  *ids(): Iterable<ObjectId> {
    for (let records: Records | undefined = this.older ?? this.current; records !== undefined; records = records.successor) yield* records.ids();
  }
}

/** Records in memory of a fixed size, one after the other. Removed ones keep their room. */
class Records {
  /** The memory to which these records move. */
  successor: Records | undefined;
  private readonly records: Buffer;
  /** Hash tables: position of the first record of each chain; 0 for an empty chain. */
  private readonly byNumber: Uint32Array;
  private readonly byIdentity: Uint32Array;
  /** Position of the first record that has not moved. */
  private start = headerBytes;
  private end = headerBytes;
  liveBytes = 0;
  count = 0;

  constructor(size: number) {
    this.records = Buffer.alloc(size);
    this.byNumber = new Uint32Array(Math.ceil(size / bytesPerChain));
    this.byIdentity = new Uint32Array(this.byNumber.length);
  }

  hasRoom(bytes: number): boolean {
    return this.end + bytes <= this.records.length;
  }

  get(id: ObjectId): KnownObject | undefined {
    const at = this.where(id);
    return at === 0 ? undefined : decode(this.records, at);
  }

  /** Returns the position of an object's record; 0 if there is none. */
  private where(id: ObjectId): number {
    if (id === 0) return 0; // a file handle may contain 0, but no object has this number
    let at = this.byNumber[id % this.byNumber.length] ?? 0;
    while (at !== 0 && this.records.readUInt32BE(at + numberAt) !== id) at = this.records.readUInt32BE(at + nextByNumber);
    return at;
  }

  find(identity: Identity): KnownObject | undefined {
    const { records, byIdentity } = this;
    for (let at = byIdentity[hash(identity) % byIdentity.length] ?? 0; at !== 0; at = records.readUInt32BE(at + nextByIdentity)) {
      if (records.readUInt32BE(at + numberAt) !== 0 && identityAt(records, at) === identity) return decode(records, at);
    }
    return undefined;
  }

  drop(id: ObjectId): void {
    const at = this.where(id);
    if (at === 0) return;
    this.records.writeUInt32BE(0, at + numberAt);
    this.liveBytes -= this.records.readUInt32BE(at + lengthAt);
    this.count -= 1;
  }

  *ids(): Iterable<ObjectId> {
    for (let at = this.start; at < this.end; at += this.records.readUInt32BE(at + lengthAt)) {
      const id = this.records.readUInt32BE(at + numberAt);
      if (id !== 0) yield id;
    }
  }

  append(record: Buffer): void {
    const { records, end } = this;
    records.set(record, end);
    chain(this.byNumber, record.readUInt32BE(numberAt), records, end, nextByNumber);
    chain(this.byIdentity, hash(identityAt(record, 0)), records, end, nextByIdentity);
    this.end += record.length;
    this.liveBytes += record.length;
    this.count += 1;
  }

  /** Moves the first records, until they make `bytes` or none is left. */
  moveTo(target: Records, bytes: number): void {
    const left = Math.max(0, this.liveBytes - bytes);
    while (this.liveBytes > left) {
      const at = this.start;
      const id = this.records.readUInt32BE(at + numberAt);
      this.start += this.records.readUInt32BE(at + lengthAt);
      if (id === 0) continue;
      target.append(this.records.subarray(at, this.start));
      this.drop(id);
    }
  }
}

/** Puts the record at position `at` at the front of its chain. */
function chain(first: Uint32Array, key: number, records: Buffer, at: number, next: number): void {
  const index = key % first.length;
  records.writeUInt32BE(first[index] ?? 0, at + next);
  first[index] = at;
}

/** Returns the FNV-1a hash of an identity. */
function hash(identity: Identity): number {
  let sum = 0x811c_9dc5;
  for (let index = 0; index < identity.length; index += 1) sum = Math.imul(sum ^ identity.charCodeAt(index), 0x0100_0193);
  return sum >>> 0;
}

function encode({ id, identity, kind, places, times }: KnownObject): Buffer {
  const writer = new ByteWriter(128);
  writer.zeros(headerBytes);
  writer.setU32(numberAt, id);
  writeText(writer, identity);
  writer.u8(kinds.indexOf(kind));
  for (const time of [times?.atime, times?.mtime]) {
    writer.u8(time === undefined ? 0 : 1);
    if (time === undefined) continue;
    writer.u64(BigInt.asUintN(64, time.disk));
    writer.u64(BigInt.asUintN(64, time.exact));
  }
  writer.u8(places.length);
  for (const { parent, name } of places) {
    writer.u32(parent);
    writeText(writer, name);
  }
  writer.setU32(lengthAt, writer.length);
  return writer.bytes();
}

function identityAt(records: Buffer, at: number): Identity {
  return readText(new ByteReader(records, at + headerBytes));
}

function decode(records: Buffer, at: number): KnownObject {
  const reader = new ByteReader(records, at + headerBytes);
  const identity = readText(reader);
  const kind = kinds[reader.u8()] ?? 'file';
  const [atime, mtime] = [readTime(reader), readTime(reader)];
  const places = Array.from({ length: reader.u8() }, () => ({ parent: reader.u32(), name: readText(reader) }));
  return { id: records.readUInt32BE(at + numberAt), identity, kind, places, times: atime === undefined && mtime === undefined ? undefined : { atime, mtime } };
}

function readTime(reader: ByteReader): ExactTime | undefined {
  if (reader.u8() === 0) return undefined;
  return { disk: BigInt.asIntN(64, reader.u64()), exact: BigInt.asIntN(64, reader.u64()) };
}

/** Writes a text, one character a byte (latin1), as the names of trees have it. */
function writeText(writer: ByteWriter, text: string): void {
  writer.u16(text.length);
  writer.put(Buffer.from(text, 'latin1'));
}

function readText(reader: ByteReader): string {
  const length = reader.u16();
  const start = reader.offset;
  reader.skip(length);
  return reader.bytes.toString('latin1', start, start + length);
}
