// Gets doctor's findings for a report. Doctor runs as a process of its own, because it can hang on a stalled disk.

import * as z from 'zod/mini';
import { WireError } from '../base/errors.ts';
import { readJson } from '../base/json/read.ts';
import { listParser, object, objectParser, optional, text } from '../base/json/schemas.ts';
import { nodeProgram } from '../host/node-program.ts';
import { runUntil } from './bounded-run.ts';
import type { TextFilter } from './text-filter.ts';

const readFindings = listParser(() =>
  object({ check: text, state: z.enum(['ok', 'warn', 'bad']), says: text, remedy: optional(text) }),
);
const readFailure = objectParser(() => ({ error: object({ message: text }) }));

/** Returns the lines of the findings, or why there are none. `command` is the path of the farm command. */
export async function doctorFindings(
  command: string,
  directory: string,
  deadline: AbortSignal,
  filter: TextFilter,
): Promise<{ readonly lines: readonly string[] } | { readonly missing: string }> {
  const args = [command, '-C', directory, 'doctor', '--json'];
  const { stdout, stderr, status, failure } = await runUntil(deadline, nodeProgram(), args);
  if (failure !== undefined) return { missing: failure };
  try {
    if (status !== 0 && status !== 1)
      return { missing: filter.text(readJson(stderr.trim().split('\n').at(-1) ?? '', readFailure).error.message) };
    const findings = readJson(stdout, readFindings);
    const lines = findings.flatMap(({ check, state, says: message, remedy: hint }) => [
      `${(state === 'bad' ? 'BAD' : state).padEnd(4)}  ${filter.text(check)}: ${filter.text(message)}`,
      ...(hint?.split('\n').map((line) => `        ${filter.text(line)}`) ?? []),
    ]);
    return { lines };
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return { missing: `doctor ended with ${status}, and its output cannot be read: ${filter.text(stderr)}` };
  }
}
