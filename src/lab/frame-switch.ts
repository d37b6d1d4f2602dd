// An Ethernet switch for a lab without a bridge. Each of its ports is a connection from QEMU's `-netdev stream`, which
// sends every frame after its length in four bytes (net/stream.c).
import type { Duplex } from 'node:stream';

const lengthBytes = 4;
const macBytes = 6;
const headerBytes = 14;
/** QEMU's NET_BUFSIZE. */
const maxFrameBytes = 69_632;
/**
 * The most bytes that wait for one port. Like a real switch, this one drops the frames for a port that does not keep
 * up.
 */
const maxQueuedBytes = 8 << 20;
/** A table that is full is emptied, and fills again from the next frames. */
const maxAddresses = 4096;

export class FrameSwitch {
  private readonly ports = new Set<Duplex>();
  private readonly portOfMac = new Map<number, Duplex>();

  connect(port: Duplex): void {
    this.ports.add(port);
    let pending: Buffer = Buffer.alloc(0);
    port.on('data', (chunk: Buffer) => {
      pending = this.forwardAll(port, pending.length === 0 ? chunk : Buffer.concat([pending, chunk]));
    });
    port.on('error', () => {}); // the machine was switched off, and `close` follows
    port.on('close', () => this.ports.delete(port));
  }

  /** Returns the bytes after the last whole frame. */
  private forwardAll(from: Duplex, bytes: Buffer): Buffer {
    let rest = bytes;
    while (rest.length >= lengthBytes) {
      const length = rest.readUInt32BE();
      if (length > maxFrameBytes) from.destroy();
      if (rest.length < lengthBytes + length) break;
      if (length >= headerBytes) this.forward(from, rest.subarray(0, lengthBytes + length));
      rest = rest.subarray(lengthBytes + length);
    }
    return rest;
  }

  private forward(from: Duplex, packet: Buffer): void {
    if (this.portOfMac.size >= maxAddresses) this.portOfMac.clear();
    this.portOfMac.set(packet.readUIntBE(lengthBytes + macBytes, macBytes), from);
    const isMulticast = (packet.readUInt8(lengthBytes) & 1) === 1;
    const known = isMulticast ? undefined : this.portOfMac.get(packet.readUIntBE(lengthBytes, macBytes));
    for (const to of known !== undefined && this.ports.has(known) ? [known] : this.ports)
      if (to !== from && to.writable && to.writableLength < maxQueuedBytes) to.write(packet);
  }
}
