// Sends a datagram until it is answered, as firmware does.
import type { EventEmitter } from 'node:events';

export interface UdpRequest<Reply> {
  /** Names the request in the error. */
  readonly what: string;
  readonly send: () => void;
  /** Emits `message` with each datagram and its sender. */
  readonly replies: EventEmitter;
  /** Returns undefined for a datagram that is not the reply. */
  readonly accept: (datagram: Buffer, from: { readonly port: number }) => Reply | undefined;
  /** One for each attempt. */
  readonly timeoutsMs: readonly number[];
  readonly onRetry: () => void;
}

/** Throws after the last timeout. */
export async function askByUdp<Reply>(request: UdpRequest<Reply>): Promise<Reply> {
  for (const [attempt, timeoutMs] of request.timeoutsMs.entries()) {
    if (attempt > 0) request.onRetry();
    request.send();
    const reply = await nextReply(request, timeoutMs);
    if (reply !== undefined) return reply;
  }
  throw new Error(`no reply to ${request.what}`);
}

function nextReply<Reply>({ replies, accept }: UdpRequest<Reply>, timeoutMs: number): Promise<Reply | undefined> {
  return new Promise((resolve) => {
    const finish = (reply?: Reply): void => {
      clearTimeout(timer);
      replies.off('message', receive);
      resolve(reply);
    };
    const receive = (datagram: Buffer, from: { readonly port: number }): void => {
      const reply = accept(datagram, from);
      if (reply !== undefined) finish(reply);
    };
    const timer = setTimeout(finish, timeoutMs);
    replies.on('message', receive);
  });
}
