// JSON lines for the `control` and `events` channels.
import { WireError } from '../../../../base/errors.ts';
import { readJson } from '../../../../base/json/read.ts';

/** The longest line, which is ample for a signal name or an exit event. */
const maxLineLength = 512;

export function encodeLine(value: unknown): Buffer {
  return Buffer.from(`${JSON.stringify(value)}\n`);
}

/** Returns a sink that parses lines and awaits `onValue` for each. Skips overlong or invalid lines. */
export function lineReader<Value>(
  read: (value: unknown) => Value,
  onValue: (value: Value) => Promise<void>,
): (bytes: Buffer) => Promise<void> {
  const parse = (line: string): Value | undefined => {
    if (line.length > maxLineLength) return undefined;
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
    rest = (lines.pop() ?? '').slice(0, maxLineLength);
    for (const line of lines) {
      const value = parse(line);
      if (value !== undefined) await onValue(value);
    }
  };
}
