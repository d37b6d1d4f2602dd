// Finds systemd units whose Node.js is gone or too old, which would otherwise show only at their next start.
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage, hasCode, unlessError } from '../../base/errors.ts';
import { listDirectory } from '../../base/files/list-directory.ts';
import type { Finding } from '../finding.ts';

const startLimitMs = 60_000;

/** `node` and `program` are the command line that a new unit would get. Units of other installations are left out. */
export function unitFindings(directory: string, [node, program = '']: readonly string[]): readonly Finding[] {
  const files = listDirectory(directory)
    .filter((name) => name.endsWith('.service'))
    .map((name) => fileWithCommand(join(directory, name)));
  return [...Map.groupBy(files, (path) => nodeOf(path, program))].flatMap(([named, paths]) => {
    if (named === undefined || named === node) return [];
    const why = whyItFails(named, program);
    if (why === undefined) return [];
    if (hasCode(why, ['EACCES']) && process.geteuid?.() !== 0)
      return {
        check: 'units',
        state: 'warn',
        message: `${paths.join(', ')} could not be checked, because you may not run ${named}`,
        hint: 'run farm doctor as root',
      };
    return {
      check: 'units',
      state: 'bad',
      message: `${paths.join(', ')} cannot start, because farm does not run on ${named}: ${errorMessage(why)}`,
      hint: `replace ${named} there by ${node}, and run systemctl daemon-reload`,
    };
  });
}

function readUnitFile(path: string): string {
  return unlessError(['ENOENT', 'EACCES', 'EISDIR'], () => readFileSync(path, 'utf8')) ?? '';
}

/** Returns the last drop-in that sets `ExecStart`, as one from `systemctl edit` may, or else the unit itself. */
function fileWithCommand(unit: string): string {
  const names = unlessError(['EACCES', 'ENOTDIR'], () => listDirectory(`${unit}.d`)) ?? [];
  const dropIns = names
    .filter((name) => name.endsWith('.conf'))
    .toSorted()
    .map((name) => join(`${unit}.d`, name));
  return dropIns.findLast((path) => /^ExecStart=/m.test(readUnitFile(path))) ?? unit;
}

/** Returns the Node.js by which the file runs `program`. A path that needs quotes is not recognized. */
function nodeOf(path: string, program: string): string | undefined {
  const [, node, script] = /^ExecStart=((?:\/\S+)?\/node[^\s/]*)(?: +-\S+)* +(\/\S+)/m.exec(readUnitFile(path)) ?? [];
  // npm installs the command as a link.
  const isOwn = script !== undefined && existsSync(script) && realpathSync(script) === program;
  return isOwn ? node : undefined;
}

function whyItFails(node: string, program: string): Error | undefined {
  const { status, signal, stderr, error } = spawnSync(node, [program, '--version'], {
    encoding: 'utf8',
    timeout: startLimitMs,
  });
  if (error !== undefined) return error;
  if (status === 0) return undefined;
  return new Error(stderr.split('\n')[0]?.replace(/^farm: /, '') || `it ends with ${signal ?? status}`);
}
