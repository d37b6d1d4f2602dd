// RPC between agents, over one persistent stream per peer. A TLS handshake per request would take seconds on old
// machines.
import type { Duplex } from 'node:stream';
import { errorMessage, FarmError, WireError } from '../../base/errors.ts';
import { type LinkReply, type LinkRequest, readReplyFrame, readRequestFrame } from '../messages/envelope.ts';
import { firstFrame } from './first-frame.ts';
import { encodeFrame, frameReader } from './frames.ts';
import type { Link } from './link.ts';
import { LinkRpcClient, pingCallName } from './rpc-client.ts';

/** Per peer; further requests wait in the stream. Requests and replies are at most 1 MiB each. */
const maxConcurrentRequests = 512;
export const callsPurpose = 'calls';

export type RequestHandler = (from: number, body: unknown) => Promise<unknown>;

interface CallsOptions {
  /** Returns the node's address in the current map. Streams with any other address are stale. */
  readonly addressOf: (node: number) => string | undefined;
  /** How long a live node may take to answer a ping. */
  readonly timeoutMs: number;
  /** Rejects if node `from` may not make this call. */
  readonly check?: (from: number, name: string, body: unknown) => Promise<void> | undefined;
  readonly onError: (name: string, error: unknown) => void;
}

interface PeerConnection {
  readonly address: string | undefined;
  readonly client: Promise<LinkRpcClient>;
}

export class LinkCalls implements Pick<Link, 'call' | 'answer'> {
  private readonly link: Pick<Link, 'open'>;
  private readonly options: CallsOptions;
  private readonly handlers = new Map<string, RequestHandler>([[pingCallName, async () => null]]);
  private readonly connections = new Map<number, PeerConnection>();

  constructor(link: Pick<Link, 'open' | 'serve'>, options: CallsOptions) {
    this.link = link;
    this.options = options;
    link.serve(callsPurpose, (from, _header, stream) => this.serveRequests(from, stream));
  }

  answer(name: string, handler: RequestHandler): void {
    this.handlers.set(name, handler);
  }

  async call(node: number, name: string, body: unknown): Promise<unknown> {
    encodeFrame({ number: Number.MAX_SAFE_INTEGER, name, body }); // rejects an oversized request before connecting
    return (await this.clientFor(node)).ask(name, body);
  }

  /** Closes all outgoing streams. The outcome of in-flight requests is unknown. */
  close(): void {
    for (const { client } of this.connections.values())
      void client.then(
        (connected) => connected.close(),
        () => {},
      );
  }

  private serveRequests(from: number, stream: Duplex): void {
    const { addressOf, onError } = this.options;
    const read = frameReader();
    const address = addressOf(from);
    const queue = new RequestQueue(stream, (request) => this.respond(from, request));
    stream.on('error', () => stream.destroy()); // the client has disconnected
    stream.on('end', () => stream.destroy());
    stream.on('data', (chunk: Buffer) => {
      if (addressOf(from) !== address) {
        stream.destroy();
        return;
      }
      try {
        queue.waiting.push(...read(chunk).map(readRequestFrame));
      } catch (error) {
        onError(callsPurpose, error);
        stream.destroy();
        return;
      }
      queue.drain();
    });
  }

  private async respond(from: number, { number, name, body }: LinkRequest): Promise<Buffer> {
    try {
      await this.options.check?.(from, name, body);
      const handle = this.handlers.get(name);
      if (handle === undefined)
        throw new FarmError(
          'link.refused',
          `node ${from} sent a request that this node does not support`,
          'its agent may still be starting; try again',
        );
      return encodeFrame({ number, ok: true, value: await handle(from, body) });
    } catch (error) {
      if (!(error instanceof FarmError || error instanceof WireError)) this.options.onError(name, error);
      return encodeFrame({ number, ...failure(error) });
    }
  }

  /** Returns a live client for `node`. Throws the errors of `open`. */
  private async clientFor(node: number): Promise<LinkRpcClient> {
    for (let attempt = 0; attempt < 2; attempt += 1) {
      const known = this.connections.get(node);
      // A stream to an old address closes itself once idle.
      if (known === undefined || known.address !== this.options.addressOf(node)) return await this.connect(node);
      const client = await known.client;
      if (await client.isAlive()) return client;
      if (this.connections.get(node) === known) this.connections.delete(node);
    }
    throw unreachableError(node, 'its streams break');
  }

  private connect(node: number): Promise<LinkRpcClient> {
    const forget = () => {
      if (this.connections.get(node)?.client === client) this.connections.delete(node);
    };
    const client: Promise<LinkRpcClient> = this.link
      .open(node, callsPurpose, {})
      .then((stream) => new LinkRpcClient(stream, node, this.options.timeoutMs, forget));
    client.catch(forget);
    this.connections.set(node, { address: this.options.addressOf(node), client });
    return client;
  }
}

/** Runs one peer's requests, and pauses its stream while any have to wait. */
class RequestQueue {
  readonly waiting: LinkRequest[] = [];
  private readonly stream: Duplex;
  private readonly respond: (request: LinkRequest) => Promise<Buffer>;
  private running = 0;

  constructor(stream: Duplex, respond: (request: LinkRequest) => Promise<Buffer>) {
    this.stream = stream;
    this.respond = respond;
  }

  drain(): void {
    while (this.running < maxConcurrentRequests) {
      const request = this.waiting.shift();
      if (request === undefined) break;
      this.running += 1;
      void this.respond(request).then((reply) => this.send(reply));
    }
    if (this.waiting.length > 0) this.stream.pause();
    else this.stream.resume();
  }

  /** Backpressure: a request counts until its reply is flushed. */
  private send(reply: Buffer): void {
    const onSent = () => {
      this.running -= 1;
      this.drain();
    };
    if (this.stream.destroyed) onSent();
    else this.stream.write(reply, onSent);
  }
}

export function unreachableError(node: number, reason: string, cause?: unknown): FarmError {
  const hint = `check that it is up: mosctl status ${node}`;
  return new FarmError('link.down', `node ${node} cannot be reached: ${reason}`, hint, cause);
}

function failure(error: unknown): object {
  const { code, hint } =
    error instanceof FarmError
      ? error
      : { code: error instanceof WireError ? error.code : 'link.fault', hint: undefined };
  return { code, message: errorMessage(error).slice(0, 4096), hint };
}

export function encodeFailure(error: unknown): Buffer {
  return encodeFrame(failure(error));
}

/** Throws the remote error, or `FarmError` `link.cut` if the outcome is unknown. */
export async function waitForAccept(stream: Duplex, node: number, timeoutMs: number): Promise<void> {
  let answer: LinkReply;
  try {
    answer = readReplyFrame(await firstFrame(stream, timeoutMs));
  } catch (error) {
    stream.on('error', () => {}).destroy();
    throw new FarmError(
      'link.cut',
      `the connection to node ${node} broke before it answered: ${errorMessage(error)}`,
      `check that it is up: mosctl status ${node}`,
      error,
    );
  }
  if (!('code' in answer)) return;
  stream.on('error', () => {}).destroy();
  throw new FarmError(answer.code, answer.message, answer.hint);
}
