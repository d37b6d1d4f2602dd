// Reads the first frame of a stream, and leaves everything after it to the stream's next reader.
import type { Duplex } from 'node:stream';
import { decodeFrame } from './frames.ts';

/**
 * Returns the decoded frame. Rejects with `WireError`, a stream error or a timeout, after which the stream is unusable.
 */
export function firstFrame(stream: Duplex, timeoutMs: number): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let length = 0;
    let wanted = 4;
    const timer = setTimeout(
      () => finish(() => reject(new Error(`nothing was received for ${timeoutMs} ms`))),
      timeoutMs,
    );
    const finish = (settle: () => void) => {
      clearTimeout(timer);
      stream.off('readable', onReadable).off('error', failed).off('close', closed).off('end', closed);
      settle();
    };
    const failed = (error: Error) => finish(() => reject(error));
    const closed = () => finish(() => reject(new Error('the connection was closed')));
    const onReadable = () => {
      try {
        for (let chunk: Buffer | null = stream.read(); chunk !== null; chunk = stream.read()) {
          chunks.push(chunk);
          length += chunk.length;
          if (length < wanted) continue; // avoids quadratic copying when a frame arrives byte by byte
          const bytes = Buffer.concat(chunks);
          const frame = decodeFrame(bytes);
          if (frame === undefined) {
            wanted = 4 + bytes.readUInt32BE();
            chunks.splice(0, chunks.length, bytes);
            continue;
          }
          finish(() => {
            if (frame.rest.length > 0) stream.unshift(frame.rest);
            resolve(frame.value);
          });
          return;
        }
      } catch (error) {
        finish(() => reject(error));
      }
    };
    stream.on('readable', onReadable).on('error', failed).on('close', closed).on('end', closed);
    onReadable();
  });
}
