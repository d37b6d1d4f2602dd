// A PC's HTTP client. Like iPXE, it keeps its connection, waits for a body without limit, and obeys Retry-After.
import { once } from 'node:events';
import { Agent, get, type IncomingMessage, type OutgoingHttpHeaders } from 'node:http';
import { finished } from 'node:stream/promises';
import { setTimeout as delay } from 'node:timers/promises';
import type { Host } from './network.ts';
import { connectFrom } from './tcp.ts';

class HttpClient {
  private readonly agent = new Agent({ keepAlive: true });
  private readonly signal: AbortSignal;

  constructor(pc: Host, signal: AbortSignal) {
    this.signal = signal;
    Object.assign(this.agent, {
      createConnection(to: { host: string; port: number }, done: (error: unknown, socket?: unknown) => void): void {
        connectFrom(pc, to.host, Number(to.port), signal).then((socket) => done(undefined, socket), done);
      },
    });
  }

  async read(url: URL): Promise<Buffer> {
    return Buffer.concat(await (await this.open(url)).toArray());
  }

  /** Throws if the body is cut short. */
  async discard(url: URL): Promise<void> {
    await finished((await this.open(url)).resume());
  }

  /** Fetches only the beginning of a file, whose size is divided by `scale`. */
  async discardScaled(url: URL, scale: number): Promise<void> {
    const first = await this.open(url, { range: 'bytes=0-0' });
    await finished(first.resume());
    const size = Number(first.headers['content-range']?.split('/')[1]);
    if (Number.isNaN(size)) throw new Error(`the server sends no ranges of ${url.pathname}`);
    await finished((await this.open(url, { range: `bytes=1-${Math.ceil(size / scale)}` })).resume());
  }

  close(): void {
    this.agent.destroy();
  }

  private async open(url: URL, headers: OutgoingHttpHeaders = {}): Promise<IncomingMessage> {
    const response = await this.request(url, headers);
    if (response.statusCode === 200 || response.statusCode === 206) return response;
    await finished(response.resume());
    const retryAfter = response.headers['retry-after'];
    if (retryAfter === undefined) throw new Error(`HTTP status ${response.statusCode} for ${url.pathname}`);
    await delay(Number(retryAfter) * 1000, undefined, { signal: this.signal });
    return this.open(url, headers);
  }

  /** If the server has closed a kept connection meanwhile, it opens another, as iPXE does. */
  private async request(url: URL, headers: OutgoingHttpHeaders): Promise<IncomingMessage> {
    const request = get(url, { agent: this.agent, headers });
    try {
      const response: IncomingMessage = (await once(request, 'response'))[0];
      request.on('error', (error) => response.destroy(error));
      return response;
    } catch (error) {
      if (!request.reusedSocket) throw error;
      return this.request(url, headers);
    }
  }
}

export async function withHttp<Result>(
  pc: Host,
  signal: AbortSignal,
  use: (client: HttpClient) => Promise<Result>,
): Promise<Result> {
  const client = new HttpClient(pc, signal);
  try {
    return await use(client);
  } finally {
    client.close();
  }
}
