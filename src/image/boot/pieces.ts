// Makes the piece list against which a node checks what other nodes send (image/boot-pack/pieces.c): the size of the file
// in eight bytes, then the first half of the BLAKE2b-512 of each piece.
import { createHash } from 'node:crypto';
import { createReadStream, statSync } from 'node:fs';

export const piecesSuffix = '.pieces';

/** Larger pieces hold more that nobody reads, and delay each hop. Smaller ones lengthen the list. */
export const pieceBytes = 64 << 10;
const hashBytes = 32;

export async function pieceList(file: string): Promise<Buffer> {
  const size = Buffer.alloc(8);
  size.writeBigUInt64BE(BigInt(statSync(file).size));
  const parts = [size];
  // A read of a regular file is short only at its end.
  for await (const piece of createReadStream(file, { highWaterMark: pieceBytes }))
    parts.push(createHash('blake2b512').update(piece).digest().subarray(0, hashBytes));
  return Buffer.concat(parts);
}
