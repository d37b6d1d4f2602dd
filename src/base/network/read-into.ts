// Reads an accepted TCP connection into the caller's memory. Node.js otherwise allocates a buffer for every 64 KiB, and
// V8 answers that with full collections. Only a new socket takes the option `onread`, so one takes over the connection.
import { type OnReadOpts, Socket, type SocketConstructorOpts } from 'node:net';

export interface Receiver {
  /** Returns the memory for the next bytes, if there is any. It is asked after each chunk, and not in between. */
  readonly room: () => Buffer | undefined;
  /** Gets the start of that memory, or else a buffer of its own. */
  readonly receive: (chunk: Buffer) => void;
}

/** Receives the bytes that have no room. All sockets share it, since its contents are copied at once. */
let scratch: Buffer | undefined;

/**
 * Returns the paused socket to use in place of `accepted`, to which nothing may have been written. If the private parts
 * of Node.js are not as expected, that is `accepted` itself, and `room` is never asked.
 */
export function readInto(accepted: Socket, { room, receive }: Receiver): Socket {
  const handle: unknown = Reflect.get(accepted, '_handle');
  // A socket that is no longer readable has seen its end, and closes by itself.
  if (!accepted.readable || !takesBuffers(handle)) return accepted.pause().on('data', receive);
  scratch ??= Buffer.allocUnsafeSlow(64 * 1024);
  const shared = scratch;
  let target: Buffer | undefined;
  const onread: OnReadOpts = {
    buffer: () => target ?? shared,
    callback: (count) => {
      receive(target?.subarray(0, count) ?? Buffer.from(shared.subarray(0, count)));
      target = room();
      return true;
    },
  };
  const early: Buffer | null = accepted.read();
  Reflect.set(accepted, '_handle', null);
  accepted.destroy();
  const socket = new Socket({ handle, onread } as SocketConstructorOpts).pause();
  // The caller does not have the socket yet. This runs before the event loop can read again.
  if (early !== null) queueMicrotask(() => receive(early));
  return socket;
}

function takesBuffers(handle: unknown): boolean {
  return typeof handle === 'object' && handle !== null && 'useUserBuffer' in handle;
}
