// Types for outgoing RPC calls and their results.
import type { Ipv4 } from '../../../base/addresses.ts';
import type { ByteReader, ByteWriter } from '../../../base/bytes.ts';
import type { DecodedReply, RemoteProcedure } from '../../rpc/client-message.ts';
import type { Transport } from '../../rpc/program.ts';

export interface RemoteCall extends RemoteProcedure {
  /** Source address, by which the peer knows this server. */
  readonly from: Ipv4;
  readonly to: Ipv4;
  /** The transports to try, in this order, until one works. */
  readonly transports: readonly Transport[];
  /** Allows trying the next transport even if the call may already have arrived. */
  readonly repeatable: boolean;
  readonly args: (writer: ByteWriter) => void;
}

/** `repeated`: the call may have executed more than once. `arrived`: it may have executed despite the missing reply. */
export type RemoteReply =
  | { readonly kind: 'answered'; readonly results: ByteReader; readonly repeated: boolean }
  | { readonly kind: 'unanswered'; readonly reason: string; readonly arrived: boolean };

export type CallOutcome =
  | { readonly kind: 'reply'; readonly reply: DecodedReply; readonly repeated: boolean }
  | { readonly kind: 'none'; readonly reason: string; readonly arrived: boolean };

export interface CallTransport {
  /** Never rejects. */
  readonly call: (call: RemoteCall, port: number) => Promise<CallOutcome>;
  /** Aborts pending calls. */
  readonly close: () => void;
}
