// Reads and writes the protobuf messages in criu's images, without their schemas: protobuf.dev/programming-guides/encoding, criu.org/Images. Pure.
import { WireError } from '../../../base/errors.ts';

/** A number (varint), the bytes of a text or of an inner message, or the bytes of a number of fixed size. */
type Value = bigint | Buffer | { readonly fixed: Buffer };

/** The fields of a message in their order, each with its number. */
export type Message = readonly (readonly [field: number, value: Value])[];

const [varintType, longType, lengthType, shortType] = [0, 1, 2, 5];

/** Throws `WireError` `images.message`. */
export function readMessage(bytes: Buffer): Message {
  let at = 0;
  const take = (length: number): Buffer => {
    if (at + length > bytes.length) throw new WireError('images.message', at, 'a message of criu ends too early');
    at += length;
    return bytes.subarray(at - length, at);
  };
  const varint = (): bigint => {
    for (let [value, shift] = [0n, 0n]; ; shift += 7n) {
      const byte = take(1).readUInt8();
      value |= BigInt(byte & 127) << shift;
      if (byte < 128) return value;
    }
  };
  const readValue = (type: number): Value => {
    if (type === varintType) return varint();
    if (type === lengthType) return take(Number(varint()));
    if (type === longType || type === shortType) return { fixed: take(type === longType ? 8 : 4) };
    throw new WireError('images.message', at, `a message of criu has a field of type ${type}`);
  };
  const fields: [number, Value][] = [];
  while (at < bytes.length) {
    const key = Number(varint());
    fields.push([key >> 3, readValue(key & 7)]);
  }
  return fields;
}

export function writeMessage(message: Message): Buffer {
  return Buffer.concat(
    message.flatMap(([field, value]) => {
      const key = (type: number): Buffer => varintOf(BigInt((field << 3) | type));
      if (typeof value === 'bigint') return [key(varintType), varintOf(value)];
      if ('fixed' in value) return [key(value.fixed.length === 8 ? longType : shortType), value.fixed];
      return [key(lengthType), varintOf(BigInt(value.length)), value];
    }),
  );
}

function varintOf(value: bigint): Buffer {
  const bytes: number[] = [];
  let rest = BigInt.asUintN(64, value);
  for (; rest >= 128n; rest >>= 7n) bytes.push(Number(rest & 127n) | 128);
  return Buffer.from([...bytes, Number(rest)]);
}

/** Returns the number in a field, with its sign; 0 if the field is absent. */
export function numberAt(message: Message, field: number): bigint {
  const [, value] = message.find(([each]) => each === field) ?? [];
  return typeof value === 'bigint' ? BigInt.asIntN(64, value) : 0n;
}

/** Returns the inner message in a field; an empty one if the field is absent. */
export function messageAt(message: Message, field: number): Message {
  const [, value] = message.find(([each]) => each === field) ?? [];
  return Buffer.isBuffer(value) ? readMessage(value) : [];
}

/** Returns the message with `change` made to the inner message that the numbers of `path` lead to, if there is one. */
export function changedAt(message: Message, [first, ...path]: readonly number[], change: (inner: Message) => Message): Message {
  if (first === undefined) return change(message);
  return message.map(([field, value]) => [
    field,
    field === first && Buffer.isBuffer(value) ? writeMessage(changedAt(readMessage(value), path, change)) : value,
  ]);
}

/** Bytes of the two magic numbers with which an image begins. */
const magicBytes = 8;

/** Returns the messages of an image file. Each has its length in front. */
export function entriesOf(image: Buffer): readonly Message[] {
  const entries: Message[] = [];
  for (let at = magicBytes; at + 4 <= image.length; at += 4 + image.readUInt32LE(at))
    entries.push(readMessage(image.subarray(at + 4, at + 4 + image.readUInt32LE(at))));
  return entries;
}

/** Returns an image file with `change` made to each of its messages. */
export function changedImage(image: Buffer, change: (entry: Message) => Message): Buffer {
  const entries = entriesOf(image).flatMap((entry) => {
    const [length, bytes] = [Buffer.alloc(4), writeMessage(change(entry))];
    length.writeUInt32LE(bytes.length);
    return [length, bytes];
  });
  return Buffer.concat([image.subarray(0, magicBytes), ...entries]);
}
