// Keeps values in files on a tmpfs, for the next agent of this node.

import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { deserialize, serialize } from 'node:v8';
import { unlessGone, WireError } from '../../../base/errors.ts';
import { fields, readJson } from '../../../base/fields.ts';

/** Writes all of the content or nothing. Throws system errors. */
export function replaceFile(path: string, content: string | Buffer, mode = 0o600): void {
  try {
    writeFileSync(`${path}.new`, content, { mode });
    renameSync(`${path}.new`, path);
  } catch (error) {
    rmSync(`${path}.new`, { force: true }); // where there is no room for this file there may be for the next one
    throw error;
  }
}

/** Returns what `read` makes of a file of JSON; undefined if there is no such file. Throws system errors, and `WireError` `shape`. */
export function jsonIn<Value>(path: string, read: (value: unknown) => Value): Value | undefined {
  return unlessGone(() => readJson(readFileSync(path, 'utf8'), read));
}

/** Version of the contents of `keepFor`. An agent of another version goes on as after one that was killed. */
const format = 1;

/** Keeps a value with bytes in it, as an agent that ends in order. Throws system errors. */
export function keepFor(path: string, value: object): void {
  replaceFile(path, serialize({ format, value }));
}

/**
 * Returns what `read` makes of a kept value; undefined if there is none, or one that this agent does not understand. Removes the file, which would be out of
 * date after an agent that was killed.
 */
export function takeKept<Value>(path: string, read: (value: unknown) => Value): Value | undefined {
  const bytes = unlessGone(() => readFileSync(path));
  if (bytes === undefined) return undefined;
  rmSync(path, { force: true });
  return ifUnderstood(() => {
    const kept = fields(deserialized(bytes), 'a kept file');
    return kept.get('format') === format ? read(kept.get('value')) : undefined;
  });
}

/** Returns undefined in place of a `WireError`: for something that another version has written, and without which this agent can go on. */
export function ifUnderstood<Value>(read: () => Value): Value | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}

/** Throws `WireError` `shape` for bytes that another version of Node.js has written, or that are damaged. */
function deserialized(bytes: Buffer): unknown {
  try {
    return deserialize(bytes);
  } catch (error) {
    throw new WireError('shape', 0, `a kept file: ${String(error)}`);
  }
}
