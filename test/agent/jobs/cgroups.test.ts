import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { findCgroupsTop } from '../../../src/agent/jobs/proc/cgroups.ts';

test('a cgroup2 mount that is listed but hidden is passed over', () => {
  const hidden = mkdtempSync(join(tmpdir(), 'farm-cgroups-'));
  onTestFinished(() => rmSync(hidden, { recursive: true }));
  const visible = join(hidden, 'unified');
  mkdirSync(visible);
  writeFileSync(join(visible, 'cgroup.controllers'), '');
  const line = (top: string): string => `cgroup2 ${top} cgroup2 rw 0 0\n`;
  expect([findCgroupsTop(line(hidden)), findCgroupsTop(line(hidden) + line(visible))]).toEqual([undefined, visible]);
});
