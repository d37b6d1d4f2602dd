// Reads sparse file maps in the old GNU format and pax formats 0.0, 0.1 and 1.0 (GNU tar manual, "Storing Sparse
// Files").
import { WireError } from '../../base/errors.ts';
import { type BlockReader, blockBytes, numeric, paxNumber, type Segment } from './tar-fields.ts';

type Extent = readonly [at: number, length: number];

/** A file with more is a database, which does not belong in a root image. */
const maxExtents = 1 << 16;

/** Returns the map of a member from its pax records; undefined for a member that is not sparse. Throws `tar.sparse`. */
export function sparseMap(
  records: ReadonlyMap<string, string>,
  offset: number,
): readonly Extent[] | 'in the data' | undefined {
  const version = [records.get('GNU.sparse.major'), records.get('GNU.sparse.minor')].join('.');
  if (version === '1.0') return 'in the data';
  const map = records.get('GNU.sparse.map');
  if (version !== '.' && version !== '0.0' && version !== '0.1')
    throw new WireError('tar.sparse', offset, `a sparse file of format ${JSON.stringify(version)}`);
  if (map === undefined) return undefined;
  return inPairs(map === '' ? [] : map.split(','), offset);
}

function inPairs(numbers: readonly string[], offset: number): readonly Extent[] {
  if (numbers.length % 2 !== 0 || numbers.length > 2 * maxExtents)
    throw new WireError('tar.sparse', offset, `a map of a sparse file with ${numbers.length} numbers`);
  return Array.from({ length: numbers.length / 2 }, (_, pair) => [
    paxNumber(numbers[2 * pair], offset),
    paxNumber(numbers[2 * pair + 1], offset),
  ]);
}

/** Reads an old GNU map from `header` and its extension blocks or, without `header`, a format 1.0 map from the data. */
export async function readSegments(
  blocks: BlockReader,
  header: Buffer | undefined,
  offset: number,
): Promise<readonly Extent[]> {
  return header === undefined ? readLines(blocks, offset) : readOld(blocks, header, offset);
}

async function readOld(blocks: BlockReader, header: Buffer, offset: number): Promise<readonly Extent[]> {
  const extents: Extent[] = [];
  const take = (from: Buffer, start: number, count: number): void => {
    for (let index = 0; index < count; index += 1) {
      const at = start + index * 24;
      if (from[at] === 0) return; // this entry is not used
      extents.push([numeric(from, at, 12, offset), numeric(from, at + 12, 12, offset)]);
    }
  };
  take(header, 386, 4);
  for (let more = header[482] !== 0; more;) {
    const next = await blocks.exactly(blockBytes);
    take(next, 0, 21);
    more = next[504] !== 0;
    if (extents.length > maxExtents)
      throw new WireError('tar.sparse', offset, `a sparse file of more than ${maxExtents} pieces`);
  }
  return extents;
}

/** Enough for a 53-bit number. */
const maxLineLength = 17;

/** Reads a count and that many pairs, one decimal per line, padded to a block. */
async function readLines(blocks: BlockReader, offset: number): Promise<readonly Extent[]> {
  const first = await blocks.exactly(blockBytes);
  const count = paxNumber(first.toString('latin1', 0, maxLineLength).split('\n')[0], offset);
  if (count > maxExtents)
    throw new WireError('tar.sparse', offset, `a sparse file of ${count} pieces; at most ${maxExtents} are read`);
  const parts = [first];
  const lines = (bytes: Buffer): number => bytes.reduce((sum, byte) => sum + (byte === 0x0a ? 1 : 0), 0);
  const wanted = 1 + 2 * count;
  for (let have = lines(first); have < wanted;) {
    if (parts.length * blockBytes > (wanted + 1) * maxLineLength + blockBytes)
      throw new WireError('tar.sparse', offset, 'a sparse file with a map of too many digits');
    const next = await blocks.exactly(blockBytes);
    have += lines(next);
    parts.push(next);
  }
  return inPairs(Buffer.concat(parts).toString('latin1').split('\n').slice(1, wanted), offset);
}

/** Throws `tar.sparse` if extents overlap, exceed the file or do not sum to the stored size. */
export function sparseSegments(
  map: readonly Extent[] | undefined,
  size: number,
  stored: number,
  offset: number,
): readonly Segment[] {
  if (map === undefined) return [{ hole: 0, length: stored }];
  let at = 0;
  let sum = 0;
  const segments = map.map(([start, length]) => {
    const hole = start - at;
    at = start + length;
    sum += length;
    if (hole < 0 || length < 0 || !(at <= size))
      throw new WireError('tar.sparse', offset, 'a sparse file whose pieces overlap or lie outside of it');
    return { hole, length };
  });
  if (sum !== stored)
    throw new WireError('tar.sparse', offset, `a sparse file with ${stored} bytes stored whose map has ${sum}`);
  return [...segments, { hole: size - at, length: 0 }];
}
