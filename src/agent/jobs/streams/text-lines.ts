// Writes and reads lines of JSON, on the channels that carry orders and events instead of the job's own bytes.
import { WireError } from '../../../base/errors.ts';
import { readJson } from '../../../base/fields.ts';

/** Most characters in a line. The name of a signal, or the two numbers of a job's end, take less. */
const lineMax = 512;

export function encodeLine(value: unknown): Buffer {
  return Buffer.from(`${JSON.stringify(value)}\n`);
}

/**
 * Returns a function that cuts bytes into lines and gives the value of each line to `take`, one after the other. Lines that are too long, or that `read`
 * refuses, are skipped.
 */
export function lineReader<Value>(read: (value: unknown) => Value, take: (value: Value) => Promise<void>): (bytes: Buffer) => Promise<void> {
  const parse = (line: string): Value | undefined => {
    if (line.length > lineMax) return undefined;
    try {
      return readJson(line, read);
    } catch (error) {
      if (error instanceof WireError) return undefined;
      throw error;
    }
  };
  let rest = '';
  return async (bytes) => {
    const lines = `${rest}${bytes.toString('utf8')}`.split('\n');
    rest = (lines.pop() ?? '').slice(0, lineMax);
    for (const line of lines) {
      const value = parse(line);
      if (value !== undefined) await take(value);
    }
  };
}
