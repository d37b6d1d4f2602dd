// Speaks farm-pack's protocol between nodes (src/image/boot-pack/peers.h), for a peer that misbehaves.
import { createServer, type Server } from 'node:net';
import { pieceBytes } from '../../src/image/boot/pieces.ts';

type Reply = { readonly number: number; readonly piece: Uint8Array } | undefined;

const idBytes = 8;

/** `reply` gets each requested piece of `file`, and returns what to send. */
export function pieceServer(file: Buffer, reply: (number: number, piece: Buffer) => Reply): Server {
  return createServer({ noDelay: true }, (socket) => {
    let isGreeted = false;
    socket.on('error', () => socket.destroy());
    socket.on('readable', () => {
      for (let input: Buffer | null = null; ; isGreeted = true) {
        input = socket.read(isGreeted ? 4 : idBytes);
        if (input === null || input.length < 4) return;
        if (!isGreeted) {
          socket.write(input);
          continue;
        }
        const number = input.readUInt32BE() & 0x7fffffff;
        const answer = reply(number, file.subarray(number * pieceBytes, (number + 1) * pieceBytes));
        if (answer === undefined) continue;
        const word = Buffer.alloc(4);
        word.writeUInt32BE(answer.number);
        socket.write(Buffer.concat([word, answer.piece]));
      }
    });
  });
}
