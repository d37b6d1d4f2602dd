// Runs the real `farm-pack stream` in a PC's namespace, and reads from it as Linux's NBD client does (doc/proto.md of
// nbd, "Transmission"). Every byte is compared with the squashfs.
import { spawn } from 'node:child_process';
import { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { packProgram } from '../../src/image/boot/boot-pack.ts';
import type { Pc } from '../storm/pc.ts';

const requestMagic = 0x2560_9513;
const requestBytes = 28;
const replyMagic = 0x6744_6698;
const replyBytes = 16;

interface Read {
  /** The next byte that must arrive. */
  offset: number;
  readonly end: number;
  readonly done: PromiseWithResolvers<void>;
}

export class StreamDevice {
  private readonly squashfs: Buffer;
  private readonly socket: Socket;
  private readonly reads = new Map<number, Read>();
  private lastCookie = 0;
  private header = Buffer.alloc(0);
  /** The cookie of the reply whose data is arriving. */
  private arriving: number | undefined;
  private failure: Error | undefined;

  /** The program runs until it is killed. */
  constructor(pc: Pc, url: URL, piecesFile: string, squashfs: Buffer) {
    const program = packProgram();
    if (program === undefined) throw new Error('farm-pack is not built; run: npm run build');
    // Node.js can read from a child's socket and write to it only if that is not one of the standard streams.
    const words = ['-c', /* sh */ 'exec "$@" <&3 3<&-', 'sh', program, 'stream', url.href, piecesFile, '-'];
    const child = pc.host.namespace.inside(() => spawn('sh', words, { stdio: ['ignore', 'ignore', 'pipe', 'pipe'] }));
    const [, , messages, socket] = child.stdio;
    if (!(socket instanceof Socket) || messages === null) throw new Error('farm-pack has not started');
    createInterface(messages).on('line', (line) => pc.log(line));
    child.on('exit', (code, signal) => this.fail(new Error(`farm-pack ended with ${signal ?? code}`)));
    socket.on('error', (error) => this.fail(error));
    socket.on('data', (chunk: Buffer) => this.receive(chunk));
    this.socket = socket;
    this.squashfs = squashfs;
  }

  read(offset: number, bytes: number): Promise<void> {
    if (this.failure !== undefined) return Promise.reject(this.failure);
    const done = Promise.withResolvers<void>();
    this.reads.set(++this.lastCookie, { offset, end: offset + bytes, done });
    // The flags and the command, READ, are 0.
    const request = Buffer.alloc(requestBytes);
    request.writeUInt32BE(requestMagic, 0);
    request.writeBigUInt64BE(BigInt(this.lastCookie), 8);
    request.writeBigUInt64BE(BigInt(offset), 16);
    request.writeUInt32BE(bytes, 24);
    this.socket.write(request);
    return done.promise;
  }

  private receive(chunk: Buffer): void {
    for (let at = 0; at < chunk.length && this.failure === undefined;)
      at +=
        this.arriving === undefined
          ? this.takeHeader(chunk.subarray(at))
          : this.takeData(this.arriving, chunk.subarray(at));
  }

  /** Returns the number of bytes that it has used. */
  private takeHeader(bytes: Buffer): number {
    const part = bytes.subarray(0, replyBytes - this.header.length);
    this.header = Buffer.concat([this.header, part]);
    if (this.header.length < replyBytes) return part.length;
    if (this.header.readUInt32BE(0) !== replyMagic || this.header.readUInt32BE(4) !== 0)
      this.fail(new Error(`farm-pack has failed a read: ${this.header.toString('hex')}`));
    this.arriving = Number(this.header.readBigUInt64BE(8));
    this.header = Buffer.alloc(0);
    return part.length;
  }

  /** Returns the number of bytes that it has used. */
  private takeData(cookie: number, bytes: Buffer): number {
    const read = this.reads.get(cookie);
    if (read === undefined) {
      this.fail(new Error('farm-pack has answered a read that is not open'));
      return 0;
    }
    const part = bytes.subarray(0, read.end - read.offset);
    if (part.compare(this.squashfs, read.offset, read.offset + part.length) !== 0)
      this.fail(new Error(`farm-pack has sent wrong bytes at offset ${read.offset}`));
    read.offset += part.length;
    if (read.offset === read.end) {
      this.reads.delete(cookie);
      this.arriving = undefined;
      read.done.resolve();
    }
    return part.length;
  }

  private fail(error: Error): void {
    this.failure ??= error;
    for (const { done } of this.reads.values()) done.reject(this.failure);
  }
}
