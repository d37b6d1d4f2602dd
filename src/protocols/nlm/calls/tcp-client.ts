// RPC client transport over TCP, with one connection per call (RFC 5531 11).
import { randomInt } from 'node:crypto';
import { connect } from 'node:net';
import { errorMessage, WireError } from '../../../base/errors.ts';
import { decodeReply, encodeCall } from '../../rpc/client-message.ts';
import { lastFragment, RecordReader } from '../../rpc/record.ts';
import type { CallOutcome, CallTransport } from './remote-call.ts';

/** The wait for both the connection and the reply. */
const callTimeoutMs = 5000;
/** The largest reply. Lock managers and port mappers send short replies. */
const maxReplyBytes = 65_536;

/** `timeScale` multiplies all timeouts, for tests. */
export function openTcpCalls(timeScale: number): CallTransport {
  const cancels = new Set<() => void>();
  let closed = false;

  const exchange: CallTransport['call'] = (call, port) => {
    if (closed) return Promise.resolve({ kind: 'none', reason: 'the server is shutting down', arrived: false });
    const xid = randomInt(2 ** 32);
    const message = encodeCall(xid, call, call.args);
    const header = Buffer.alloc(4);
    header.writeUInt32BE((lastFragment | message.length) >>> 0);
    return new Promise((resolve) => {
      const socket = connect({ host: call.to, port, localAddress: call.from, noDelay: true });
      const records = new RecordReader(maxReplyBytes);
      let arrived = false;
      const end = (result: CallOutcome) => {
        clearTimeout(timer);
        cancels.delete(cancel);
        socket.destroy();
        resolve(result);
      };
      const fail = (reason: string) => end({ kind: 'none', reason: `tcp port ${port}: ${reason}`, arrived });
      const cancel = () => fail('the server is shutting down');
      const timer = setTimeout(() => fail('no answer'), callTimeoutMs * timeScale);
      cancels.add(cancel);
      socket.once('connect', () => {
        arrived = true;
        socket.write(Buffer.concat([header, message]));
      });
      socket.on('error', (error) => fail(errorMessage(error)));
      socket.on('close', () => fail('closed'));
      socket.on('data', (chunk: Buffer) => {
        try {
          records.push(chunk);
          const record = records.next();
          const reply = record === undefined ? undefined : decodeReply(record);
          if (reply?.xid === xid) end({ kind: 'reply', reply, repeated: false });
        } catch (error) {
          if (!(error instanceof WireError)) throw error;
          fail(errorMessage(error));
        }
      });
    });
  };

  return {
    call: exchange,
    close: () => {
      closed = true;
      for (const cancel of [...cancels]) cancel();
    },
  };
}
