// Gives each test run its own temporary directory, and removes it afterwards.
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
