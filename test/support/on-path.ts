// Puts a fake program first on PATH, and records each call's arguments.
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
  return putOnPath(
    name,
    (log) => `#!${process.execPath}
const args = process.argv.slice(2);
const { env } = process;
require('node:fs').appendFileSync(${JSON.stringify(log)}, [args.length, ...args, ''].join('\\0'));
${body}
`,
  );
}

/** Like `fakeProgram`, with a body in shell. It suits a program that is called often, since it starts far sooner. */
export function fakeShellProgram(name: string, body: string): FakeProgram {
  return putOnPath(name, (log) => `#!/bin/sh\nprintf '%s\\0' "$#" "$@" >>'${log}'\n${body}\n`);
}

/** For each call, the program logs the number of its arguments and then these, each with a zero byte after it. */
function putOnPath(name: string, program: (log: string) => string): FakeProgram {
  const directory = mkdtempSync(join(tmpdir(), `farm-${name}-`));
  const log = join(directory, 'calls');
  writeFileSync(log, '');
  writeFileSync(join(directory, name), program(log), { mode: 0o755 });
  const before = process.env['PATH'] ?? '';
  const path = `${directory}:${before}`;
  process.env['PATH'] = path;
  return {
    path,
    directory,
    calls: () => {
      const words = readFileSync(log, 'utf8').split('\0').slice(0, -1);
      const calls: string[][] = [];
      while (words.length > 0) calls.push(words.splice(0, Number(words.shift())));
      return calls;
    },
    remove: () => {
      process.env['PATH'] = before;
      rmSync(directory, { recursive: true });
    },
  };
}
