// Defines a procedure of NFS by three functions: one reads the arguments, one does the work, one writes the result.

import type { ByteReader, ByteWriter } from '../base/bytes.ts';
import type { Body, Tail } from '../rpc/message.ts';
import type { Procedure, Transport } from '../rpc/program.ts';
import { whenReady } from './not-ready.ts';
import type { NfsState, ProtocolLimits, Request } from './request.ts';

interface Shape<Arguments, Result> {
  readonly read: (reader: ByteReader) => Arguments;
  readonly run: (request: Request, args: Arguments) => Result | Promise<Result>;
  readonly write: (writer: ByteWriter, result: Result) => void;
  readonly tail?: (result: Result) => Tail | undefined;
}

/** Makes the procedure for one server. */
export type ProcedureOfServer = (state: NfsState) => Procedure;

/** Marks a procedure that may run twice for one call, and one whose answers the reply cache must remember. */
export const repeatable = false;
export const onlyOnce = true;

/** Returns a function that defines procedures of one version; `limits` are those of the version over each transport. */
export function procedureMaker(limits: (transport: Transport) => ProtocolLimits) {
  return <Arguments, Result>(name: string, once: boolean, shape: Shape<Arguments, Result>): ProcedureOfServer => {
    return (state) => ({
      name,
      once,
      run: (caller, reader) => {
        const args = shape.read(reader);
        const result = whenReady(() => shape.run({ caller, limits: limits(caller.transport), state }, args));
        return result instanceof Promise ? result.then((settled) => bodyOf(shape, settled)) : bodyOf(shape, result);
      },
    });
  };
}

/** Builds the reply's body. A function of its own, so that a remembered body keeps only the result in memory and not the call's buffer. */
function bodyOf<Arguments, Result>(shape: Shape<Arguments, Result>, result: Result): Body {
  return { encode: (writer) => shape.write(writer, result), tail: shape.tail?.(result) };
}
