// Gives one run of tests a temporary directory of its own, and removes it at the end with all that the tests have left
// there.
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

export function setup(): () => void {
  // A short name, because the path of a socket has at most 107 bytes.
  const directory = mkdtempSync(join(tmpdir(), 'ft'));
  chmodSync(directory, 0o1777);
  process.env['TMPDIR'] = directory;
  return () => rmSync(directory, { recursive: true, force: true });
}
