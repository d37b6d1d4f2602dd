// Mounts a PC's root and replays a boot's NFSv3 calls (RFC 1813), a few at a time.

import type { Socket } from 'node:net';
import { basename, dirname, join } from 'node:path';
import type { ByteWriter } from '../../src/base/bytes.ts';
import { inParallel } from '../../src/base/in-parallel.ts';
import { RecordReader } from '../../src/protocols/rpc/record.ts';
import { writeHyper, writeOpaque } from '../../src/protocols/rpc/xdr.ts';
import { Nfs3Client, nfsProgram } from '../../test/support/nfs3-client.ts';
import { type Exchange, marked } from '../../test/support/rpc-client.ts';
import type { Call } from './calls.ts';
import type { Host } from './network.ts';
import { connectFrom } from './tcp.ts';

/** Read-ahead and systemd's parallel jobs keep about this many calls in flight. */
const callsInFlight = 4;
const nfsPort = 2049;
const ok = 0;
const noEntry = 2;

interface Procedure {
  readonly number: number;
  /** Writes the arguments that follow the handle. */
  readonly rest?: (to: ByteWriter, call: Call) => void;
}

const procedures: Readonly<Record<string, Procedure>> = {
  getattr: { number: 1 },
  access: { number: 4, rest: (to) => to.u32(0x3f) },
  readlink: { number: 5 },
  read: {
    number: 6,
    rest: (to, { offset = 0, bytes = 0 }) => {
      writeHyper(to, offset);
      to.u32(bytes);
    },
  },
  readdirplus: {
    number: 17,
    rest: (to) => {
      to.zeros(16); // cookie and verifier
      to.u32(4096);
      to.u32(32_768);
    },
  },
  fsstat: { number: 18 },
  fsinfo: { number: 19 },
  pathconf: { number: 20 },
};

export interface Mount extends Disposable {
  readonly client: Nfs3Client;
  readonly handle: Buffer;
}

/** `source` has the form of farm.root. The connection also ends when `signal` aborts. */
export async function mountNfs(pc: Host, source: string, signal: AbortSignal): Promise<Mount> {
  const [, server = '', path = ''] = /^([^:]+):([^,]+)/.exec(source) ?? [];
  const port = Number(/,port=(\d+)/.exec(source)?.[1] ?? nfsPort);
  const mountPort = Number(/,mountport=(\d+)/.exec(source)?.[1] ?? port);
  const connect = async (to: number) => {
    const socket = await connectFrom(pc, server, to, signal, nextReservedPort(pc));
    return { client: new Nfs3Client(exchangeOver(socket)), [Symbol.dispose]: () => void socket.destroy() };
  };
  using mounter = await connect(mountPort);
  const { status, handle } = await mounter.client.mount(path);
  if (handle === undefined) throw new Error(`MOUNT failed with status ${status}`);
  return { ...(await connect(port)), handle };
}

const lastReservedPorts = new Map<Host, number>();

/** Root's mounts come from ports below 1024. The port of an earlier connection may still be in TIME_WAIT. */
function nextReservedPort(pc: Host): number {
  const port = (lastReservedPorts.get(pc) ?? 900) - 1;
  lastReservedPorts.set(pc, port);
  return port;
}

/** Matches replies to calls by xid. Once the connection is lost, every call fails. */
function exchangeOver(socket: Socket): Exchange {
  const waiting = new Map<number, { resolve: (reply: Buffer) => void; reject: (error: Error) => void }>();
  const records = new RecordReader(2 ** 21);
  let lost: Error | undefined;
  const lose = (error: Error): void => {
    lost ??= error;
    for (const { reject } of waiting.values()) reject(lost);
  };
  socket.on('error', lose);
  socket.on('close', () => lose(new Error('the server closed the NFS connection')));
  socket.on('data', (chunk: Buffer) => {
    records.push(chunk);
    for (let record = records.next(); record !== undefined; record = records.next()) {
      const xid = record.readUInt32BE(0);
      waiting.get(xid)?.resolve(record);
      waiting.delete(xid);
    }
  });
  return (message) =>
    new Promise((resolve, reject) => {
      if (lost !== undefined) throw lost;
      waiting.set(message.readUInt32BE(0), { resolve, reject });
      socket.write(marked(message));
    });
}

export class Replay {
  private readonly client: Nfs3Client;
  /** By path; undefined if there is no such file. */
  private readonly handles = new Map<string, Promise<Buffer | undefined>>();

  constructor({ client, handle }: Mount) {
    this.client = client;
    this.handles.set('/', Promise.resolve(handle));
  }

  /** Returns the number of calls that were skipped because their file is missing. */
  async makeAll(calls: readonly Call[]): Promise<number> {
    const made = await inParallel(calls, callsInFlight, (call) => this.make(call));
    return made.filter((wasMade) => !wasMade).length;
  }

  /** Returns false if the call's file is missing. */
  private async make(call: Call): Promise<boolean> {
    if (call.name !== undefined) {
      await this.lookUp(join(call.path, call.name));
      return true;
    }
    const procedure = procedures[call.operation];
    if (procedure === undefined) throw new Error(`${call.operation} cannot be replayed`);
    const handle = await this.handleOf(call.path);
    if (handle === undefined) return false;
    const reply = await this.client.call(nfsProgram, procedure.number, (to) => {
      writeOpaque(to, handle);
      procedure.rest?.(to, call);
    });
    const status = reply.u32();
    if (status !== ok) throw new Error(`NFS ${call.operation} of ${call.path} failed with status ${status}`);
    return true;
  }

  /** Looks up what the recorded client knew from READDIRPLUS, or from a call that scaling removed. */
  private handleOf(path: string): Promise<Buffer | undefined> {
    return this.handles.get(path) ?? this.lookUp(path);
  }

  private lookUp(path: string): Promise<Buffer | undefined> {
    const found = this.handleOf(dirname(path)).then(async (directory) => {
      if (directory === undefined) return undefined;
      const { status, handle } = await this.client.lookup(directory, basename(path));
      if (status !== ok && status !== noEntry) throw new Error(`NFS lookup of ${path} failed with status ${status}`);
      return handle;
    });
    this.handles.set(path, found);
    return found;
  }
}
