// Answers one RPC call: finds its program, version and procedure, and runs it. RFC 5531 8 and 9.
import type { Ipv4 } from '../base/addresses.ts';
import { ByteReader, type ByteWriter } from '../base/bytes.ts';
import { WireError } from '../base/errors.ts';
import { type Body, type Call, type Credential, decodeCall, encodeReply, type Reply, type Tail } from './message.ts';
import type { ReplyCache } from './reply-cache.ts';

export type Transport = 'tcp' | 'udp';

/** The client's address, port and transport. */
export interface Peer {
  readonly client: Ipv4;
  readonly port: number;
  readonly transport: Transport;
}

/** The client with the credential that came with its call. */
export interface Caller extends Peer {
  readonly credential: Credential;
  /** Names a call that must not run twice: the same text whenever this client sends this call. Undefined for other calls. */
  readonly callKey?: string | undefined;
}

export interface Procedure {
  /** Name of the procedure in its RFC, e.g. `GETATTR`. */
  readonly name: string;
  /** The procedure must not run twice for one call. Its answers are remembered for clients that send the call again. */
  readonly once: boolean;
  /** Reads the arguments and returns the result. A `WireError` becomes GARBAGE_ARGS; any other exception is a fault and becomes SYSTEM_ERR. */
  readonly run: (caller: Caller, args: ByteReader) => Body | Promise<Body>;
}

export interface Program {
  readonly number: number;
  /** The procedures of each version, by number. A missing procedure is answered with PROC_UNAVAIL. */
  readonly versions: ReadonlyMap<number, readonly (Procedure | undefined)[]>;
}

/**
 * Passes a call on to another process or node and returns its reply; rejects with `Unanswered` if there is none. Returns undefined for a call that this
 * process answers itself. `args` is a reader at the call's arguments.
 */
export type PassOn = (peer: Peer, call: Call, args: ByteReader, message: Buffer) => Promise<Reply> | undefined;

/** The parts of one server that answering needs. */
export interface AnswerContext {
  /** Serves only clients with a source port of `lastPrivilegedPort` or below. Default false. */
  readonly privileged?: boolean;
  readonly programs: ReadonlyMap<number, Program>;
  readonly replies: ReplyCache | undefined;
  /** Passes on calls that are not for this process. */
  readonly passOn?: PassOn | undefined;
  /** Reports an exception that is a fault of a procedure. */
  readonly fault: (procedure: string, error: unknown) => void;
}

/** The last of IANA's system ports, which only root can use on Linux (CAP_NET_BIND_SERVICE). */
export const lastPrivilegedPort = 1023;

/** An empty result, such as that of every NULL procedure. */
export const voidBody: Body = { encode: () => {} };

/** Procedure 0 of every version of every program (RFC 5531 12.1). */
export const nullProcedure: Procedure = { name: 'NULL', once: false, run: () => voidBody };

/** Returns a program of one version whose procedures may all run twice. `numbers` has the number of each procedure by its name. */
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

/** Returns the answer to one message. Throws `WireError` for a message that is not a call and so cannot be answered. */
export function answer(answering: AnswerContext, peer: Peer, message: Buffer): Reply | Promise<Reply> {
  const reader = new ByteReader(message);
  const call = decodeCall(reader);
  if (call.kind === 'denied') return call;
  const { xid } = call;
  // NULL is answered on every port, so that rpcinfo(8) works for users other than root.
  if (answering.privileged === true && peer.port > lastPrivilegedPort && call.procedure !== 0) return { kind: 'denied', xid, reason: 'too-weak' };
  const program = answering.programs.get(call.program);
  if (program === undefined) return { kind: 'program-unavailable', xid };
  const procedures = program.versions.get(call.version);
  if (procedures === undefined) {
    const versions = [...program.versions.keys()];
    return { kind: 'program-mismatch', xid, low: Math.min(...versions), high: Math.max(...versions) };
  }
  const procedure = procedures[call.procedure];
  if (procedure === undefined) return { kind: 'procedure-unavailable', xid };
  const done = (callKey?: string): Reply | Promise<Reply> => perform(answering, procedure, peer, call, reader, message, callKey);
  return procedure.once && answering.replies !== undefined ? answering.replies.once(peer.client, message, done) : done();
}

/** Writes a reply and returns its tail, which the caller sends after it. A result that cannot be written is reported and answered with SYSTEM_ERR. */
export function encodeAnswer(answering: Pick<AnswerContext, 'fault'>, writer: ByteWriter, reply: Reply): Tail | undefined {
  const start = writer.length;
  try {
    encodeReply(writer, reply);
    return reply.kind === 'success' ? reply.body.tail : undefined;
  } catch (error) {
    writer.length = start;
    answering.fault('encoding', error);
    encodeReply(writer, { kind: 'system-error', xid: reply.xid });
    return undefined;
  }
}

function perform(
  answering: AnswerContext,
  procedure: Procedure,
  peer: Peer,
  call: Call,
  args: ByteReader,
  message: Buffer,
  callKey: string | undefined,
): Reply | Promise<Reply> {
  const { xid } = call;
  try {
    const passedOn = answering.passOn?.(peer, call, new ByteReader(message, args.offset), message);
    if (passedOn !== undefined) return passedOn;
    const { client, port, transport } = peer;
    const body = procedure.run({ client, port, transport, credential: call.credential, callKey }, args);
    if (!(body instanceof Promise)) return { kind: 'success', xid, body };
    return body.then(
      (settled) => ({ kind: 'success', xid, body: settled }) as const,
      (error: unknown) => failed(answering, procedure, xid, error),
    );
  } catch (error) {
    return failed(answering, procedure, xid, error);
  }
}

function failed(answering: AnswerContext, procedure: Procedure, xid: number, error: unknown): Reply {
  if (error instanceof WireError) return { kind: 'garbage-arguments', xid };
  answering.fault(procedure.name, error);
  return { kind: 'system-error', xid };
}
