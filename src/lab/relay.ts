// Carries many connections over one stream, such as a serial port of a virtual machine. A line has the number of a
// connection and its next bytes in base64. A line without bytes closes the connection.
import type { Duplex, Readable, Writable } from 'node:stream';
import { lineSplitter } from './line-splitter.ts';

/** The backlog at which a connection is closed, so that a stopped reader does not hold up the others. */
const maxUnreadBytes = 16 << 20;

export class Relay {
  private readonly output: Writable;
  private readonly connections = new Map<number, Duplex>();
  private lastNumber = 0;

  /** `open` connects each new connection to its destination. The end that calls `add` passes none. */
  constructor(input: Readable, output: Writable, open?: () => Duplex) {
    this.output = output;
    const receive = (line: string): void => {
      const [word, bytes] = line.split(' ');
      const number = Number(word);
      if (open !== undefined && number > this.lastNumber) this.carry(number, open());
      const connection = this.connections.get(number);
      if (bytes === undefined) connection?.end();
      else if (connection !== undefined && connection.writableLength > maxUnreadBytes) connection.destroy();
      else connection?.write(Buffer.from(bytes, 'base64'));
    };
    input.on('data', lineSplitter(receive));
    input.on('close', () => {
      for (const connection of this.connections.values()) connection.destroy();
    });
  }

  add(connection: Duplex): void {
    this.carry(this.lastNumber + 1, connection);
    this.output.write(`${this.lastNumber} \n`);
  }

  private carry(number: number, connection: Duplex): void {
    this.lastNumber = number;
    this.connections.set(number, connection);
    connection.on('data', (chunk: Buffer) => this.output.write(`${number} ${chunk.toString('base64')}\n`));
    connection.on('error', () => {}); // `close` follows, which the other end learns of
    connection.on('close', () => {
      this.connections.delete(number);
      this.output.write(`${number}\n`);
    });
  }
}
