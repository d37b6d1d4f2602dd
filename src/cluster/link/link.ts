// The link's public interface: streams to other nodes and typed RPC.
import type { Duplex } from 'node:stream';
import type { Call } from '../messages/envelope.ts';

/** Mutually authenticated, encrypted streams between agents. */
export interface Link {
  readonly self: number;
  /**
   * Opens a stream to `node`, which may be this one, and sends `header`: JSON of at most 1 MiB. Throws FarmError
   * `link.down`, `link.refused`.
   */
  open(node: number, purpose: string, header: unknown): Promise<Duplex>;
  /** Registers the handler for streams with this purpose. */
  serve(purpose: string, handler: (from: number, header: unknown, stream: Duplex) => void): void;
  /**
   * Untyped RPC with JSON of at most 1 MiB each way; `callNode` adds validation. Remote errors become a FarmError with
   * the same code.
   */
  call(node: number, name: string, body: unknown): Promise<unknown>;
  /** Registers an untyped request handler; `serveCall` adds validation. */
  answer(name: string, handler: (from: number, body: unknown) => Promise<unknown>): void;
}

export type LinkUse = 'stream' | 'call';

/** Decides what passes between this node and others. `name` is a stream's purpose or a call's name. Throws to refuse. */
export interface LinkGuard {
  checkOutgoing(use: LinkUse, name: string): void;
  checkIncoming(use: LinkUse, name: string, from: number, body: unknown): Promise<void>;
}

/**
 * Sends a typed request. Throws the remote error, `FarmError` `link.*`, or `WireError` `shape` for an invalid reply.
 */
export async function callNode<Request, Reply>(
  link: Pick<Link, 'call'>,
  node: number,
  call: Call<Request, Reply>,
  request: Request,
): Promise<Reply> {
  return call.readReply(await link.call(node, call.name, request));
}

/** Registers a typed handler. Invalid requests are rejected before it runs. */
export function serveCall<Request, Reply>(
  link: Pick<Link, 'answer'>,
  call: Call<Request, Reply>,
  handler: (from: number, request: Request) => Promise<Reply> | Reply,
): void {
  link.answer(call.name, async (from, body) => (await handler(from, call.readRequest(body))) ?? {});
}
