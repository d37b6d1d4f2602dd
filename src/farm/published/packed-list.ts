// Packs a long list for another thread or process in pieces, so that the receiver can unpack it between the answers to its clients.
import { deserialize, serialize } from 'node:v8';
import type { Steps } from '../../base/steps.ts';

/** The pieces of a list. Two packed lists are joined by joining their pieces. */
export type PackedList = readonly Uint8Array[];

/** Items in a piece: unpacking so many small objects takes about a millisecond. */
const pieceLength = 256;

export function packList(items: readonly unknown[]): PackedList {
  return Array.from({ length: Math.ceil(items.length / pieceLength) }, (_, index) => serialize(items.slice(index * pieceLength, (index + 1) * pieceLength)));
}

export function* unpackingList<Item>(pieces: PackedList): Steps<Item[]> {
  const items: Item[] = [];
  for (const piece of pieces) {
    items.push(...deserialize(piece));
    yield;
  }
  return items;
}
