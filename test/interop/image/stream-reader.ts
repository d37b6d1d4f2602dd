// Reads from `farm-pack stream` as the kernel does, in the transmission phase of NBD.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Duplex } from 'node:stream';

const blockBytes = 100_000;

export class StreamReader {
  /** The program's messages so far. */
  said = '';
  private readonly child: ChildProcess;
  private readonly socket: Duplex;
  private readonly reads = new Map<number, PromiseWithResolvers<Buffer> & { readonly length: number }>();
  private input = Buffer.alloc(0);
  private handles = 0;

  constructor([program = '', ...args]: readonly string[]) {
    // Node.js makes a socket for each pipe. The shell moves it to standard input, which Node.js would only write to.
    this.child = spawn('sh', ['-c', /* sh */ 'exec "$0" "$@" <&3', program, ...args], {
      stdio: ['ignore', 'ignore', 'pipe', 'pipe'],
    });
    this.socket = this.child.stdio[3] as Duplex;
    this.child.stderr?.on('data', (chunk) => {
      this.said += chunk;
    });
    this.socket.on('data', (chunk: Buffer) => this.take(chunk));
    this.child.on('close', () => {
      for (const { reject } of this.reads.values()) reject(new Error(`farm-pack has ended: ${this.said}`));
    });
  }

  get pid(): number {
    return Number(this.child.pid);
  }

  read(offset: number, length: number): Promise<Buffer> {
    const read = { ...Promise.withResolvers<Buffer>(), length };
    const request = Buffer.alloc(28);
    request.writeUInt32BE(0x25609513);
    request.writeUInt32BE(++this.handles, 8);
    request.writeBigUInt64BE(BigInt(offset), 16);
    request.writeUInt32BE(length, 24);
    this.reads.set(this.handles, read);
    this.socket.write(request);
    return read.promise;
  }

  /** Reads the start of the file one block after the other, as squashfs does. */
  async readAll(length: number): Promise<Buffer> {
    const blocks: Buffer[] = [];
    for (let offset = 0; offset < length; offset += blockBytes)
      blocks.push(await this.read(offset, Math.min(blockBytes, length - offset)));
    return Buffer.concat(blocks);
  }

  /** Returns all messages. Throws if the program fails. */
  async end(): Promise<string> {
    this.socket.end();
    const [code] = await once(this.child, 'close');
    if (code !== 0) throw new Error(`farm-pack ended with ${code}: ${this.said}`);
    return this.said;
  }

  private take(chunk: Buffer): void {
    this.input = Buffer.concat([this.input, chunk]);
    while (this.input.length >= 16) {
      const error = this.input.readUInt32BE(4);
      const handle = this.input.readUInt32BE(8);
      const read = this.reads.get(handle);
      if (read === undefined) throw new Error(`a reply has the unknown handle ${handle}`);
      const end = 16 + (error === 0 ? read.length : 0);
      if (this.input.length < end) return;
      if (error === 0) read.resolve(this.input.subarray(16, end));
      else read.reject(new Error(`error ${error}`));
      this.reads.delete(handle);
      this.input = this.input.subarray(end);
    }
  }
}
