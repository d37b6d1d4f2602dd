// Sends a stream of server-sent events (HTML Living Standard, 9.2) until the route or the client ends it.
import type { IncomingMessage, ServerResponse } from 'node:http';

export interface EventStream {
  /** Sends one event; `data` has no line break. */
  send(event: string, data: string): void;
  end(): void;
}

/** Starts sending events. Returns a cleanup function, called when the stream ends. */
export type EventSource = (stream: EventStream) => () => void;

/** A client that falls further behind is disconnected and must reconnect. */
const maxBufferedBytes = 8 * 1024 * 1024;

/** Resolves to the bytes sent when the stream ends. */
export function sendEvents(source: EventSource, request: IncomingMessage, response: ServerResponse): Promise<number> {
  // Disable response buffering in an nginx reverse proxy.
  response.writeHead(200, { 'Content-Type': 'text/event-stream', 'X-Accel-Buffering': 'no', Connection: 'close' });
  if (request.method === 'HEAD' || request.socket.destroyed) {
    response.end();
    return Promise.resolve(0);
  }
  let bytes = 0;
  const ended = source({
    send(event, data) {
      const text = `event: ${event}\ndata: ${data}\n\n`;
      if (response.writableLength > maxBufferedBytes) response.destroy();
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
