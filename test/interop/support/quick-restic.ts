// Each call of restic spends half a CPU second on deriving the key, and a backup has five calls. The real restic runs
// here too, but the key of a new local repository gets the lowest cost.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll } from 'vitest';
import { quoted } from '../../../src/base/shell.ts';

const wrapper = /* sh */ `restic=$1 node=$2 program=$3
shift 3
case "$1 $RESTIC_REPOSITORY" in
  'init local:'*) "$restic" "$@" && exec "$node" "$program" "\${RESTIC_REPOSITORY#local:}" <"$RESTIC_PASSWORD_FILE" ;;
  *) exec "$restic" "$@" ;;
esac
`;

const top = mkdtempSync(join(tmpdir(), 'farm-restic-'));
afterAll(() => rmSync(top, { recursive: true }));

/** Puts a wrapper of the restic in `directory` first on PATH, for the rest of the test file. */
export function useQuickRestic(directory = '/usr/bin'): void {
  const own = mkdtempSync(join(top, 'bin-'));
  const words = [join(directory, 'restic'), process.execPath, join(import.meta.dirname, 'cheap-restic-key.ts')];
  writeFileSync(join(own, 'restic'), `#!/bin/sh\nset -- ${words.map(quoted).join(' ')} "$@"\n${wrapper}`, {
    mode: 0o755,
  });
  process.env['PATH'] = `${own}:${process.env['PATH']}`;
}
