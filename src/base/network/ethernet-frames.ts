// Sends and receives Ethernet frames through a packet socket (packet(7)) that a child process holds.

import packetSocket from '../../helpers/packet-socket.pl' with { type: 'text' };
import { type Mac, macFromBytes } from '../addresses.ts';
import { FarmError } from '../errors.ts';
import { KeptChild } from '../kept-child.ts';
import { perlProgram } from '../perl.ts';
import { interfaceNameError } from './interface-name.ts';

/** An instruction of a socket filter (struct sock_filter of linux/filter.h): code, jump if true, jump if false, operand. */
export type FilterInstruction = readonly [code: number, jt: number, jf: number, k: number];

export interface FrameOptions {
  readonly interface: string;
  /** EtherType of the frames to hear, e.g. 0x86dd. With 0 the socket hears nothing, and the interface's traffic never comes near it. */
  readonly etherType: number;
  /** Filter that the kernel applies to the frame from its Ethernet header on, so that the interface's other traffic costs nothing. */
  readonly filter: readonly FilterInstruction[];
  /** IPv6 multicast groups, 16 bytes each, whose frames card and switches have to pass on to this machine. */
  readonly groups: readonly Buffer[];
  /** Called with each frame and its Ethernet header; padding is still there, and checksums are not checked. */
  readonly onFrame: (frame: Buffer) => void;
  /** Called when the socket is open; `address` is the interface's own. */
  readonly onOpen: (address: Mac) => void;
  /** Called when the socket could not be opened, or was lost; the next try follows in `retryMilliseconds`. */
  readonly onLost: (error: FarmError, retryMilliseconds: number) => void;
}

export interface FrameDoor {
  /** Settles after the first try, when `onOpen` or `onLost` has been called. */
  readonly tried: Promise<void>;
  /**
   * Sends a whole frame, from its Ethernet header on. Returns false if the frame was dropped, because the socket is not open or the interface does not keep
   * up.
   */
  send(frame: Buffer): boolean;
  /** The interface's own address while the socket is open. */
  readonly address: Mac | undefined;
  /** May be called twice. */
  close(): Promise<void>;
}

/** Bytes that may wait for the child; beyond them frames are dropped, as a full transmit queue would do. */
const sendQueueBytes = 1 << 20;

/** Never throws: errors go to `onLost`, and the socket is opened again. No callback runs before this function returns. */
export function openFrames(options: FrameOptions): FrameDoor {
  const { interface: name, etherType, filter, groups, onFrame, onOpen, onLost } = options;
  let own: Mac | undefined;
  let isCorked = false;
  const child = new KeptChild({
    program: perlProgram(packetSocket),
    args: [name, String(etherType), filter.flat().join(' '), ...groups.map((group) => group.toString('hex'))],
    hindrance: () => interfaceNameError(name),
    listen(output, opened) {
      const hear = (record: Buffer): void => {
        if (own === undefined) {
          own = macFromBytes(record);
          opened();
          onOpen(own);
        } else onFrame(record);
      };
      output.on('data', recordReader(hear));
    },
    errorOf: (code) => frameError(name, code),
    onEnd() {
      own = undefined;
    },
    onLost,
  });

  function send(frame: Buffer): boolean {
    const { input } = child;
    if (input === undefined || input.writableLength > sendQueueBytes) return false;
    if (!isCorked) {
      // All frames that are sent in one turn of the event loop go through the pipe in one system call.
      isCorked = true;
      input.cork();
      process.nextTick(() => {
        isCorked = false;
        input.uncork();
      });
    }
    const record = Buffer.allocUnsafe(2 + frame.length);
    record.writeUInt16BE(frame.length);
    record.set(frame, 2);
    input.write(record);
    return true;
  }

  return {
    tried: child.tried,
    send,
    get address() {
      return own;
    },
    close: () => child.close(),
  };
}

/** Puts records together again, however the stream cut them. */
function recordReader(onRecord: (record: Buffer) => void): (chunk: Buffer) => void {
  let pending: Buffer = Buffer.alloc(0);
  return (chunk) => {
    pending = pending.length === 0 ? chunk : Buffer.concat([pending, chunk]);
    for (;;) {
      if (pending.length < 2) return;
      const end = 2 + pending.readUInt16BE(0);
      if (pending.length < end) return;
      onRecord(pending.subarray(2, end));
      pending = pending.subarray(end);
    }
  };
}

function frameError(name: string, code: string): FarmError {
  switch (code) {
    case 'ENODEV':
    case 'ENXIO':
      return new FarmError('interface.absent', `there is no network interface ${name}`, 'list them with: ip -br link');
    case 'ENETDOWN':
      return new FarmError('interface.down', `the network interface ${name} is down`, `switch it on with: ip link set ${name} up`);
    case 'EACCES':
    case 'EPERM':
      return new FarmError(
        'frames.privilege',
        `this user may not open a packet socket on ${name}`,
        'run as root, or under systemd with AmbientCapabilities=CAP_NET_RAW',
      );
    case 'EAFNOSUPPORT':
      return new FarmError(
        'frames.unsupported',
        `${name} is no Ethernet interface, or this kernel runs without IPv6`,
        'look for ipv6.disable=1 in /proc/cmdline',
      );
    default:
      return new FarmError('frames.failed', `the packet socket on ${name} ended: ${code}`);
  }
}
