// Splits a stream into lines of text.
import { StringDecoder } from 'node:string_decoder';

/** Longer lines are split. QEMU, the log and the control socket stay below this. */
const maxLineLength = 1 << 20;

/** Returns a chunk handler that calls `onLine` for each complete line, without its terminator. */
export function lineSplitter(onLine: (line: string) => void): (chunk: Uint8Array) => void {
  const decoder = new StringDecoder('utf8');
  let partial = '';
  return (chunk) => {
    const lines = (partial + decoder.write(Buffer.from(chunk.buffer, chunk.byteOffset, chunk.byteLength))).split('\n');
    partial = lines.pop() ?? '';
    for (const line of lines) onLine(line.endsWith('\r') ? line.slice(0, -1) : line);
    if (partial.length > maxLineLength) {
      onLine(partial);
      partial = '';
    }
  };
}
