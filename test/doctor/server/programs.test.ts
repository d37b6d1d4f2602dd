// Tests the install command that farm doctor suggests for missing programs.
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { programFinding } from '../../../src/doctor/server/programs.ts';

it('names only the packages of programs that are missing', () => {
  expect(programFinding(() => true)).toMatchObject({ state: 'ok' });
  expect(programFinding((program) => program !== 'mksquashfs' && program !== 'ssh')).toMatchObject({
    message: 'these programs are not installed: mksquashfs, ssh',
    hint: 'apt-get install squashfs-tools openssh-client',
  });
});

it('matches docs/getting-started/installation.md on a bare server', () => {
  expect(readFileSync(new URL('../../../docs/getting-started/installation.md', import.meta.url), 'utf8')).toContain(
    `    ${programFinding(() => false).hint}\n`,
  );
});
