// Finds systemd units whose Node.js is gone or too old, which would otherwise show only at their next start.
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage, unlessError } from '../base/errors.ts';
import { listDirectory } from '../base/files/list-directory.ts';
import type { Finding } from './finding.ts';

const startLimitMs = 60_000;

/** `node` and `program` are the command line that a new unit would get. Units of other installations are left out. */
export function unitFindings(directory: string, [node, program = '']: readonly string[]): readonly Finding[] {
  const units = listDirectory(directory)
    .filter((name) => name.endsWith('.service'))
    .map((name) => join(directory, name));
  return [...Map.groupBy(units, (path) => nodeOf(path, program))].flatMap(([named, paths]) => {
    if (named === undefined || named === node) return [];
    const why = whyItFails(named, program);
    if (why === undefined) return [];
    return {
      check: 'units',
      state: 'bad',
      message: `${paths.join(', ')} cannot start, because farm does not run on ${named}: ${why}`,
      hint: `replace ${named} there by ${node}, and run systemctl daemon-reload`,
    };
  });
}

/** Returns the Node.js by which the unit runs `program`. A path that needs quotes is not recognized. */
function nodeOf(path: string, program: string): string | undefined {
  const text = unlessError(['ENOENT', 'EACCES', 'EISDIR'], () => readFileSync(path, 'utf8')) ?? '';
  const [, node, rest] = /^ExecStart=(\/\S+) (.*)/m.exec(text) ?? [];
  return rest?.startsWith(`${program} `) ? node : undefined;
}

function whyItFails(node: string, program: string): string | undefined {
  const { status, signal, stderr, error } = spawnSync(node, [program, '--version'], {
    encoding: 'utf8',
    timeout: startLimitMs,
  });
  if (error !== undefined) return errorMessage(error);
  if (status === 0) return undefined;
  return stderr.split('\n')[0]?.replace(/^farm: /, '') || `it ends with ${signal ?? status}`;
}
