// Carries criu's page server protocol between two nodes, over a stream of the link.
// At each node criu talks to a socket of the agent, which hands everything on. The source sends frames (page-frames.ts), deflated while that pays; answers go
// back as they are.
//
// The target first sends one byte, to say that it has begun a page server: no job stands still for a target that cannot.
import type { Duplex } from 'node:stream';
import { FarmError, WireError } from '../../../base/errors.ts';
import type { Weighing } from '../../../cluster/balancing/deflating.ts';
import { type Carried, framePages, unframePages } from './page-frames.ts';

const ready = 0x06;

export interface Sending {
  /** Hands what criu says to the other side, and the answers to criu. Called once. */
  take(criu: Duplex): void;
  close(): void;
}

/**
 * Prepares the stream at the source. `weighing`: what earlier streams of this move have found out about deflating. Throws `FarmError` `link.down`, `WireError`
 * `frame`.
 */
export async function sendPages(link: Duplex, carried: Carried, weighing: { now: Weighing }, clock: () => number): Promise<Sending> {
  link.on('error', () => {}); // the end of the stream is what counts
  if ((await firstByte(link)) !== ready) throw new WireError('frame', 0, 'the other side does not say that it is ready');
  let taken: Duplex | undefined;
  return {
    take(criu) {
      taken = criu;
      const broken = (): void => void criu.destroy(); // criu sees that nobody listens, and says so
      link.once('close', broken);
      if (link.destroyed) broken();
      else framePages(criu, link, carried, weighing, clock).catch(broken);
      link.pipe(criu);
    },
    close() {
      taken?.destroy();
      link.destroy();
    },
  };
}

/** Returns the first byte. Throws `FarmError` `link.down` if there is none. */
async function firstByte(link: Duplex): Promise<number | undefined> {
  for (;;) {
    if (link.destroyed || link.readableEnded) throw new FarmError('link.down', 'the connection for the pages broke');
    const byte: Buffer | null = link.read(1);
    if (byte !== null) return byte[0];
    await new Promise<void>((resolve) => {
      const go = (): void => {
        for (const event of ['readable', 'end', 'close']) link.off(event, go);
        resolve();
      };
      for (const event of ['readable', 'end', 'close']) link.on(event, go);
    });
  }
}

/** Hands what comes over `link` to the page server at the target. Settles when all was handed on. */
export async function receivePages(link: Duplex, server: Duplex): Promise<void> {
  link.write(Buffer.of(ready));
  server.on('error', () => link.destroy());
  link.on('error', () => server.destroy());
  link.once('close', () => server.destroy());
  server.pipe(link);
  try {
    await unframePages(link, server);
    server.end();
  } catch (error) {
    server.destroy();
    throw error;
  }
}
