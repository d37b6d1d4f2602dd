// Tests the layering of src/: Biome rejects upward imports.
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { top } from './logged.ts';

describe('an import', () => {
  it.each([
    ['src/base/clock.ts', '../server/server.ts', 'src/server is not a layer below src/base'],
    ['src/protocols/dhcp/answer.ts', '../../config/farm.ts', 'src/config is not a layer below src/protocols'],
    ['src/agent/jobs/adoption/guests.ts', '../self-contained/job/hosted.ts', 'Only src/agent/jobs/kinds.ts imports'],
    ['src/agent/jobs/start.ts', './self-contained/kind.ts', 'Only src/agent/jobs/kinds.ts imports'],
    ['src/agent/jobs/self-contained/kind.ts', '../adoption/guests.ts', 'import nothing of adoption'],
    ['src/server/server.ts', '../features/swap/exports.ts', 'The core imports no feature'],
    ['src/cli/main.ts', '../features/swap/index.ts', 'The core imports no feature'],
    ['src/cli/server/serve.ts', '../../features/index.ts', 'Only the entry points read the list of features'],
    ['src/features/swap/files.ts', '../ha/files.ts', 'The feature swap does not need ha'],
    ['src/cli/main.ts', '../agent/log.ts', 'Only src/agent may import src/agent'],
  ])('of %s from %s is rejected, naming both layers', (file, specifier, errorText) => {
    expect(lint(file, specifier)).toContain(errorText);
  });

  it('from the same or a lower layer is allowed', () => {
    for (const specifier of ['../base/clock.ts', './farm.ts']) {
      expect(lint('src/config/places.ts', specifier)).toMatch(/^Checked 1 file in \S+ No fixes applied\.\s*$/);
    }
  });
});

/** Lints a checkout containing only this file, using the real layering rule. */
function lint(file: string, specifier: string): string {
  const checkout = mkdtempSync(join(tmpdir(), 'farm-rooms-'));
  try {
    writeFileSync(join(checkout, 'biome.json'), JSON.stringify({ plugins: [join(top, 'scripts/layers.mjs')] }));
    mkdirSync(dirname(join(checkout, file)), { recursive: true });
    writeFileSync(
      join(checkout, file),
      `import { something } from '${specifier}';\n\nexport const other = something;\n`,
    );
    const { stdout, stderr, error } = spawnSync(join(top, 'node_modules/.bin/biome'), ['lint', file], {
      cwd: checkout,
      encoding: 'utf8',
    });
    if (error) throw error;
    return stdout + stderr;
  } finally {
    rmSync(checkout, { recursive: true });
  }
}
