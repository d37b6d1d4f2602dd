// Reads and writes TFTP packets: RFC 1350, with the options and the OACK of RFC 2347.
import { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { WireError } from '../../base/errors.ts';

/** As sent. Names are case-insensitive (RFC 2347). */
export interface TftpOption {
  readonly name: string;
  readonly value: string;
}

//  RRQ 1, WRQ 2   | opcode | file | 0 | mode | 0 | name | 0 | value | 0 | ...
//  DATA 3         | opcode | block | bytes |
//  ACK 4          | opcode | block |
//  ERROR 5        | opcode | code | message | 0 |
//  OACK 6         | opcode | name | 0 | value | 0 | ...
/** Strings are latin1, to preserve whatever bytes the firmware sends. */
export type TftpPacket =
  | {
      readonly op: 'read' | 'write';
      readonly file: string;
      readonly mode: string;
      readonly options: readonly TftpOption[];
    }
  | { readonly op: 'data'; readonly block: number; readonly bytes: Buffer }
  | { readonly op: 'ack'; readonly block: number }
  | { readonly op: 'error'; readonly code: number; readonly message: string }
  | { readonly op: 'oack'; readonly options: readonly TftpOption[] };

const opcodes = { read: 1, write: 2, data: 3, ack: 4, error: 5, oack: 6 } as const;

/** Error codes of RFC 1350 that this server sends. */
export const errorCodes = { undefined: 0, notFound: 1, access: 2, full: 3, illegal: 4, exists: 6 } as const;

/** Bytes before the content of a DATA packet. */
export const dataHeader = 4;

/** RFC 2347 allows 512 bytes; we accept a full Ethernet frame, which fits any boot file name. */
const maxRequestBytes = 1472;

/** The longest error message. Firmware displays an error message on one line. */
const maxMessageLength = 78;

/**
 * Reads one datagram. Throws `WireError`: `short`, `tftp.opcode`, `tftp.string` (no final NUL), `tftp.request` (too
 * long).
 */
export function decode(datagram: Buffer): TftpPacket {
  const reader = new ByteReader(datagram);
  const opcode = reader.u16();
  switch (opcode) {
    case opcodes.read:
    case opcodes.write:
      if (datagram.length > maxRequestBytes)
        throw new WireError('tftp.request', 0, `a request of ${datagram.length} bytes`);
      return {
        op: opcode === opcodes.read ? 'read' : 'write',
        file: readString(reader),
        mode: readString(reader),
        options: readOptions(reader),
      };
    case opcodes.data:
      return { op: 'data', block: reader.u16(), bytes: reader.rest() };
    case opcodes.ack:
      return { op: 'ack', block: reader.u16() };
    case opcodes.error: {
      const code = reader.u16();
      // Some ROMs omit both the message and its terminating NUL.
      const [message = ''] = reader.rest().toString('latin1').split('\0', 1);
      return { op: 'error', code, message };
    }
    case opcodes.oack:
      return { op: 'oack', options: readOptions(reader) };
    default:
      throw new WireError('tftp.opcode', 0, `opcode ${opcode}`);
  }
}

function readString(reader: ByteReader): string {
  const end = reader.bytes.indexOf(0, reader.offset);
  if (end === -1) throw new WireError('tftp.string', reader.offset, 'a string without its final NUL');
  const text = reader.take(end - reader.offset).toString('latin1');
  reader.skip(1);
  return text;
}

/** Stops at the first empty name, which is NUL padding. */
function readOptions(reader: ByteReader): TftpOption[] {
  const options: TftpOption[] = [];
  while (reader.left > 0) {
    const name = readString(reader);
    if (name === '') break;
    options.push({ name, value: readString(reader) });
  }
  return options;
}

/** Error messages are reduced to one line of printable ASCII. */
export function encode(packet: TftpPacket): Buffer {
  const writer = new ByteWriter(packet.op === 'data' ? packet.bytes.length + 4 : 128);
  writer.u16(opcodes[packet.op]);
  switch (packet.op) {
    case 'read':
    case 'write':
      writeString(writer, packet.file);
      writeString(writer, packet.mode);
      writeOptions(writer, packet.options);
      break;
    case 'data':
      writer.u16(packet.block);
      writer.put(packet.bytes);
      break;
    case 'ack':
      writer.u16(packet.block);
      break;
    case 'error':
      writer.u16(packet.code);
      writeString(writer, packet.message.replace(/[^\x20-\x7e]/g, '?').slice(0, maxMessageLength));
      break;
    case 'oack':
      writeOptions(writer, packet.options);
      break;
  }
  return writer.bytes();
}

/** Writes the DATA header into `packet`, which already contains the payload. */
export function writeDataHeader(packet: Buffer, block: number): void {
  packet.writeUInt16BE(opcodes.data, 0);
  packet.writeUInt16BE(block, 2);
}

function writeString(writer: ByteWriter, text: string): void {
  writer.put(Buffer.from(text, 'latin1'));
  writer.u8(0);
}

function writeOptions(writer: ByteWriter, options: readonly TftpOption[]): void {
  for (const { name, value } of options) {
    writeString(writer, name);
    writeString(writer, value);
  }
}
