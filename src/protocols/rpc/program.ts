// Dispatches an RPC call to its program, version and procedure (RFC 5531 8, 9).
import type { Ipv4 } from '../../base/addresses.ts';
import { ByteReader, type ByteWriter } from '../../base/bytes.ts';
import { WireError } from '../../base/errors.ts';
import { type Body, type Call, type Credential, decodeCall, encodeReply, type Reply, type Tail } from './message.ts';
import type { ReplyCache } from './reply-cache.ts';

export type Transport = 'tcp' | 'udp';

/** A call's link to the flow control of its connection. */
export interface PendingCall {
  /** When the call arrived, earlier ones had filled the connection for seconds. It should not wait as they do. */
  readonly isBacklogged: boolean;
  /** Counts a large reply against the connection's limit while the call waits. Call it before waiting. */
  expectReply(bytes: number): void;
}

export interface Peer {
  readonly client: Ipv4;
  readonly port: number;
  readonly transport: Transport;
  readonly pending?: PendingCall | undefined;
}

export interface Caller extends Peer {
  readonly credential: Credential;
  /** Identifies a non-idempotent call across retransmissions. Undefined for other calls. */
  readonly callKey?: string | undefined;
}

export interface Procedure {
  /** Name of the procedure in its RFC, e.g. `GETATTR`. */
  readonly name: string;
  /** Non-idempotent: replies are cached for retransmissions. */
  readonly once: boolean;
  /** A `WireError` becomes GARBAGE_ARGS; any other exception is reported and becomes SYSTEM_ERR. */
  readonly run: (caller: Caller, args: ByteReader) => Body | Promise<Body>;
}

/** A procedure throws this to answer PROG_UNAVAIL. */
export class ProgramUnavailable extends Error {}

export interface Program {
  readonly number: number;
  /** The procedures of each version, by number. A missing procedure is answered with PROC_UNAVAIL. */
  readonly versions: ReadonlyMap<number, readonly (Procedure | undefined)[]>;
}

/**
 * Forwards a call to another process or node, rejecting with `NoReplyError` if there is no reply. Returns undefined for
 * local calls. `args` is positioned at the arguments.
 */
export type CallForwarder = (peer: Peer, call: Call, args: ByteReader, message: Buffer) => Promise<Reply> | undefined;

export interface DispatchContext {
  /** Requires a privileged source port. Default false. */
  readonly privileged?: boolean;
  readonly programs: ReadonlyMap<number, Program>;
  readonly replies: ReplyCache | undefined;
  readonly passOn?: CallForwarder | undefined;
  /** Reports an unexpected exception in a procedure. */
  readonly fault: (procedure: string, error: unknown) => void;
}

/** The last of IANA's system ports, which only root can use on Linux (CAP_NET_BIND_SERVICE). */
export const lastPrivilegedPort = 1023;

/** An empty result, such as that of every NULL procedure. */
export const voidBody: Body = { encode: () => {} };

/** Procedure 0 of every version of every program (RFC 5531 12.1). */
export const nullProcedure: Procedure = { name: 'NULL', once: false, run: () => voidBody };

/** Builds a single-version program of idempotent procedures. `numbers` maps their names to procedure numbers. */
export function programOf<Numbers extends Readonly<Record<string, number>>>(
  number: number,
  version: number,
  numbers: Numbers,
  runs: { readonly [Name in keyof Numbers]?: Procedure['run'] },
): Program {
  const table: Procedure[] = [nullProcedure];
  for (const [name, index] of Object.entries(numbers)) {
    const run = runs[name];
    if (run !== undefined) table[index] = { name, once: false, run };
  }
  return { number, versions: new Map([[version, table]]) };
}

/** Returns the reply. Throws `WireError` if the message is not a call. */
export function dispatchCall(context: DispatchContext, peer: Peer, message: Buffer): Reply | Promise<Reply> {
  const reader = new ByteReader(message);
  const call = decodeCall(reader);
  if (call.kind === 'denied') return call;
  const { xid } = call;
  // Allow NULL from any port, so rpcinfo(8) works for non-root users.
  if (context.privileged === true && peer.port > lastPrivilegedPort && call.procedure !== 0)
    return { kind: 'denied', xid, reason: 'too-weak' };
  const program = context.programs.get(call.program);
  if (program === undefined) return { kind: 'program-unavailable', xid };
  const procedures = program.versions.get(call.version);
  if (procedures === undefined) {
    const versions = [...program.versions.keys()];
    return { kind: 'program-mismatch', xid, low: Math.min(...versions), high: Math.max(...versions) };
  }
  const procedure = procedures[call.procedure];
  if (procedure === undefined) return { kind: 'procedure-unavailable', xid };
  const done = (callKey?: string): Reply | Promise<Reply> =>
    perform(context, procedure, peer, call, reader, message, callKey);
  return procedure.once && context.replies !== undefined ? context.replies.once(peer.client, message, done) : done();
}

/** Writes a reply and returns its tail for the caller to send. An encoding error is reported and becomes SYSTEM_ERR. */
export function encodeReplySafely(
  context: Pick<DispatchContext, 'fault'>,
  writer: ByteWriter,
  reply: Reply,
): Tail | undefined {
  if (reply.kind === 'relayed') return { bytes: reply.message };
  const start = writer.length;
  try {
    encodeReply(writer, reply);
    return reply.kind === 'success' ? reply.body.tail : undefined;
  } catch (error) {
    writer.length = start;
    context.fault('encoding', error);
    encodeReply(writer, { kind: 'system-error', xid: reply.xid });
    return undefined;
  }
}

function perform(
  context: DispatchContext,
  procedure: Procedure,
  peer: Peer,
  call: Call,
  args: ByteReader,
  message: Buffer,
  callKey: string | undefined,
): Reply | Promise<Reply> {
  const { xid } = call;
  try {
    const forwarded = context.passOn?.(peer, call, new ByteReader(message, args.offset), message);
    if (forwarded !== undefined) return forwarded;
    const { client, port, transport, pending } = peer;
    const body = procedure.run({ client, port, transport, pending, credential: call.credential, callKey }, args);
    if (!(body instanceof Promise)) return { kind: 'success', xid, body };
    return body.then(
      (settled) => ({ kind: 'success', xid, body: settled }) as const,
      (error: unknown) => failed(context, procedure, xid, error),
    );
  } catch (error) {
    return failed(context, procedure, xid, error);
  }
}

function failed(context: DispatchContext, procedure: Procedure, xid: number, error: unknown): Reply {
  if (error instanceof WireError) return { kind: 'garbage-arguments', xid };
  if (error instanceof ProgramUnavailable) return { kind: 'program-unavailable', xid };
  context.fault(procedure.name, error);
  return { kind: 'system-error', xid };
}
