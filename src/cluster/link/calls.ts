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
const purpose = 'calls';

type RequestHandler = (from: number, body: unknown) => Promise<unknown>;

export interface Calls extends Pick<Link, 'call' | 'answer'> {
  /** Closes all streams. The outcome of in-flight requests is unknown. */
  close(): void;
}

export interface CallsOptions extends Pick<Link, 'open' | 'serve'> {
  /** Returns the node's address in the current map. Streams with any other address are stale. */
  readonly addressOf: (node: number) => string | undefined;
  /** How long a live node may take to answer a ping. */
  readonly timeoutMs: number;
  readonly onError: (name: string, error: unknown) => void;
}

export function createLinkCalls({ open, serve, addressOf, timeoutMs, onError }: CallsOptions): Calls {
  const handlers = new Map<string, RequestHandler>([[pingCallName, async () => null]]);
  const streams = new Map<number, { readonly address: string | undefined; readonly made: Promise<LinkRpcClient> }>();
  serve(purpose, (from, _header, stream) => serveRequests(from, stream));

  function serveRequests(from: number, stream: Duplex): void {
    const read = frameReader();
    const requests: LinkRequest[] = [];
    const address = addressOf(from);
    let busy = 0;
    const next = (): LinkRequest | undefined => (busy < maxConcurrentRequests ? requests.shift() : undefined);
    const work = () => {
      for (let request = next(); request !== undefined; request = next()) {
        busy += 1;
        void respond(from, request).then((bytes) => {
          // Backpressure: a request counts until its reply is flushed.
          const onSent = () => {
            busy -= 1;
            work();
          };
          if (!stream.destroyed) stream.write(bytes, onSent);
          else onSent();
        });
      }
      if (requests.length > 0) stream.pause();
      else stream.resume();
    };
    stream.on('error', () => stream.destroy()); // the client has disconnected
    stream.on('end', () => stream.destroy());
    stream.on('data', (chunk: Buffer) => {
      if (addressOf(from) !== address) {
        stream.destroy();
        return;
      }
      try {
        requests.push(...read(chunk).map(readRequestFrame));
      } catch (error) {
        onError(purpose, error);
        stream.destroy();
        return;
      }
      work();
    });
  }

  async function respond(from: number, { number, name, body }: LinkRequest): Promise<Buffer> {
    try {
      const handle = handlers.get(name);
      if (handle === undefined)
        throw new FarmError(
          'link.refused',
          `node ${from} sent a request that this node does not support`,
          'do both run the same version?',
        );
      return encodeFrame({ number, ok: true, value: await handle(from, body) });
    } catch (error) {
      if (!(error instanceof FarmError || error instanceof WireError)) onError(name, error);
      return encodeFrame({ number, ...failure(error) });
    }
  }

  /** Returns a live client for `node`. Throws the errors of `open`. */
  async function streamTo(node: number): Promise<LinkRpcClient> {
    for (const attempt of [1, 2]) {
      const known = streams.get(node);
      // A stream to an old address closes itself once idle.
      if (known === undefined || known.address !== addressOf(node)) return await connect(node);
      const found = await known.made;
      if (await found.isAlive()) return found;
      if (streams.get(node) === known) streams.delete(node);
      if (attempt === 2) break;
    }
    throw new FarmError(
      'link.down',
      `node ${node} cannot be reached: its streams break`,
      'mosctl status says whether it is up',
    );
  }

  function connect(node: number): Promise<LinkRpcClient> {
    const forget = () => {
      if (streams.get(node)?.made === made) streams.delete(node);
    };
    const made: Promise<LinkRpcClient> = open(node, purpose, {}).then(
      (stream) => new LinkRpcClient(stream, node, timeoutMs, forget),
    );
    made.catch(forget);
    streams.set(node, { address: addressOf(node), made });
    return made;
  }

  return {
    answer: (name, handler) => void handlers.set(name, handler),
    async call(node, name, body) {
      encodeFrame({ number: Number.MAX_SAFE_INTEGER, name, body });
      return (await streamTo(node)).ask(name, body);
    },
    close() {
      for (const { made } of streams.values())
        void made.then(
          (stream) => stream.close(),
          () => {},
        );
    },
  };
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
      'is the node up? mosctl status',
      error,
    );
  }
  if (!('code' in answer)) return;
  stream.on('error', () => {}).destroy();
  throw new FarmError(answer.code, answer.message, answer.hint);
}
