// Puts a fake program first on PATH, and records each call's arguments as a JSON line.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

export interface FakeProgram {
  /** Value of PATH, for children that are given an environment of their own. */
  readonly path: string;
  readonly directory: string;
  readonly calls: () => readonly (readonly string[])[];
  readonly remove: () => void;
}

/** `body` is JavaScript with `args`, `process`, and `env`; it is run for each call. PATH is changed until `remove`. */
export function fakeProgram(name: string, body: string): FakeProgram {
  const directory = mkdtempSync(join(tmpdir(), `farm-${name}-`));
  const log = join(directory, 'calls');
  writeFileSync(log, '');
  const program = `#!${process.execPath}
const args = process.argv.slice(2);
const { env } = process;
require('node:fs').appendFileSync(${JSON.stringify(log)}, JSON.stringify(args) + '\\n');
${body}
`;
  writeFileSync(join(directory, name), program, { mode: 0o755 });
  const before = process.env['PATH'] ?? '';
  const path = `${directory}:${before}`;
  process.env['PATH'] = path;
  return {
    path,
    directory,
    calls: () =>
      readFileSync(log, 'utf8')
        .split('\n')
        .filter((line) => line !== '')
        .map((line): readonly string[] => JSON.parse(line)),
    remove: () => {
      process.env['PATH'] = before;
      rmSync(directory, { recursive: true });
    },
  };
}
