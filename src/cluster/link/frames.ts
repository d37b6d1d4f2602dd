// Writes and reads the frames of a link: a length in 4 bytes, then JSON.
// The first frame opens a stream and the second accepts it; everything after that is up to the two users of the stream.
import { FarmError, WireError } from '../../base/errors.ts';
import { readJson } from '../../base/fields.ts';

/** Largest frame, in bytes. The largest values in a frame are the arguments and the environment of a job. */
export const frameBytesMax = 1024 * 1024;
const lengthBytes = 4;

/** Throws `FarmError` `link.large`. */
export function encodeFrame(value: unknown): Buffer {
  const text = Buffer.from(JSON.stringify(value) ?? 'null');
  if (text.length > frameBytesMax) {
    throw new FarmError(
      'link.large',
      `${text.length} bytes are too much to tell another node at once`,
      `at most ${frameBytesMax} bytes: shorten arguments or environment`,
    );
  }
  const bytes = Buffer.allocUnsafe(lengthBytes + text.length);
  bytes.writeUInt32BE(text.length);
  text.copy(bytes, lengthBytes);
  return bytes;
}

/**
 * Returns the value of the first frame in `bytes`, and the bytes after that frame; undefined while the frame is not whole. Throws `WireError` `link.large`,
 * `link.json`.
 */
export function decodeFrame(bytes: Buffer): { readonly value: unknown; readonly rest: Buffer } | undefined {
  if (bytes.length < lengthBytes) return undefined;
  const length = bytes.readUInt32BE();
  if (length > frameBytesMax) throw new WireError('link.large', 0, `a frame of ${length} bytes`);
  if (bytes.length < lengthBytes + length) return undefined;
  const value = readJson(bytes.toString('utf8', lengthBytes, lengthBytes + length), (json) => json, 'link.json');
  return { value, rest: bytes.subarray(lengthBytes + length) };
}

/** Returns a function that cuts a stream into frames, and that throws the errors of `decodeFrame`. */
export function frameReader(): (chunk: Buffer) => readonly unknown[] {
  let chunks: Buffer[] = [];
  let length = 0;
  let wanted = lengthBytes;
  return (chunk) => {
    chunks.push(chunk);
    length += chunk.length;
    if (length < wanted) return []; // joined only when a frame may be whole: a frame that comes in single bytes costs no more
    let bytes: Buffer = Buffer.concat(chunks);
    const found: unknown[] = [];
    for (let frame = decodeFrame(bytes); frame !== undefined; frame = decodeFrame(bytes)) {
      found.push(frame.value);
      bytes = frame.rest;
    }
    chunks = [bytes];
    length = bytes.length;
    wanted = length < lengthBytes ? lengthBytes : lengthBytes + bytes.readUInt32BE();
    return found;
  };
}
