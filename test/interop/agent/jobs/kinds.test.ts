// Tests that the agent needs no kind of job but adoption. test/machines/adoption-alone.test.ts runs such an agent.
import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { top } from '../../../reference/logged.ts';

const emptyList = `import type { PrepareKind } from './job-kind.ts';
export const optionalKinds: readonly PrepareKind[] = [];
`;

test('the agent and its tools compile without the directory of self-contained jobs', { timeout: 120_000 }, () => {
  const checkout = mkdtempSync(join(tmpdir(), 'farm-kinds-'));
  onTestFinished(() => rmSync(checkout, { recursive: true }));
  const leftOut = join(top, 'src/agent/jobs/self-contained');
  cpSync(join(top, 'src'), join(checkout, 'src'), { recursive: true, filter: (path) => path !== leftOut });
  cpSync(join(top, 'package.json'), join(checkout, 'package.json'));
  symlinkSync(join(top, 'node_modules'), join(checkout, 'node_modules'));
  writeFileSync(join(checkout, 'src/agent/jobs/kinds.ts'), emptyList);
  const config = { extends: join(top, 'tsconfig.json'), include: ['src/agent', 'src/*.d.ts'] };
  writeFileSync(join(checkout, 'tsconfig.json'), JSON.stringify(config));

  const { stdout, status } = spawnSync(join(top, 'node_modules/.bin/tsc'), [], { cwd: checkout, encoding: 'utf8' });

  expect({ stdout, status }).toEqual({ stdout: '', status: 0 });
});
