// Sends a stream of server-sent events (HTML Living Standard, 9.2) until the route or the client ends it.
import type { IncomingMessage, ServerResponse } from 'node:http';

export interface EventStream {
  /** Sends one event; `data` has no line break. */
  send(event: string, data: string): void;
  end(): void;
}

/** Begins to send events, and returns a function that is called when the stream has ended. */
export type EventSource = (stream: EventStream) => () => void;

/** Bytes that may wait for a client which does not read. Then its connection is closed, and it begins anew when it wakes. */
const waitingMax = 8 * 1024 * 1024;

/** Settles with the number of bytes sent when the stream has ended. */
export function sendEvents(source: EventSource, request: IncomingMessage, response: ServerResponse): Promise<number> {
  // X-Accel-Buffering keeps an nginx in front from collecting the events.
  response.writeHead(200, { 'Content-Type': 'text/event-stream', 'X-Accel-Buffering': 'no', Connection: 'close' });
  if (request.method === 'HEAD' || request.socket.destroyed) {
    response.end();
    return Promise.resolve(0);
  }
  let bytes = 0;
  const ended = source({
    send(event, data) {
      const text = `event: ${event}\ndata: ${data}\n\n`;
      if (response.writableLength > waitingMax) response.destroy();
      if (response.destroyed || response.writableEnded) return;
      bytes += Buffer.byteLength(text);
      response.write(text);
    },
    end: () => void response.end(),
  });
  return new Promise((resolve) => {
    response.once('close', () => {
      ended();
      resolve(bytes);
    });
  });
}
