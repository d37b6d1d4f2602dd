// Opens a PC's TCP connections.
import { once } from 'node:events';
import type { Socket } from 'node:net';
import type { Host } from './network.ts';

/** About as long as iPXE repeats its SYN. */
const connectTimeoutMs = 16_000;

/** `signal` closes the connection at any time. */
export async function connectFrom(
  pc: Host,
  host: string,
  port: number,
  signal: AbortSignal,
  localPort = 0,
): Promise<Socket> {
  signal.throwIfAborted();
  const socket = pc.namespace.connect({ host, port, localAddress: pc.address, localPort, noDelay: true });
  const abort = (): void => void socket.destroy(signal.reason);
  signal.addEventListener('abort', abort);
  socket.on('close', () => signal.removeEventListener('abort', abort));
  const timer = setTimeout(() => socket.destroy(new Error(`no connection to port ${port}`)), connectTimeoutMs);
  try {
    await once(socket, 'connect');
  } finally {
    clearTimeout(timer);
  }
  return socket;
}
