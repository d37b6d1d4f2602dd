// Tests the limits of the step that infers receipts. test/interop/features/school/handouts.test.ts tests their use.
import { globSync, mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { recordHandouts } from '../../src/migrations/4-handout-receipts.ts';

it('reads only so much in one home, and goes on with the others', () => {
  using farm = mkdtempDisposableSync(join(tmpdir(), 'farm-receipts-'));
  mkdirSync(join(farm.path, 'state'));
  const fill = (folder: string, files: number): void => {
    const path = join(farm.path, 'shared/home', folder);
    mkdirSync(path, { recursive: true });
    for (let index = 0; index < files; index++) writeFileSync(join(path, String(index)), Buffer.alloc(100));
  };
  for (const folder of ['ann/large', 'ben/Handouts/ann/large']) fill(folder, 50);
  for (const folder of ['tom/week1', 'zoe/Handouts/tom/week1']) fill(folder, 2);

  recordHandouts(farm.path, 1000);

  const versionsIn = (file: string): number => readFileSync(file, 'utf8').match(/"\w{16}":"\w{16}"/g)?.length ?? 0;
  expect(new Set(globSync(join(farm.path, 'state/handouts/*/*.json')).map(versionsIn))).toEqual(new Set([10, 2]));
});
