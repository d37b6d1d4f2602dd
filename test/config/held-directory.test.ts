import { tmpdir } from 'node:os';
import { expect, test } from 'vitest';
import { HeldDirectory } from '../../src/config/disks/replaced/held-directory.ts';

test('a directory that is closed during a look has not been replaced', async () => {
  const directory = new HeldDirectory(tmpdir());
  const [isInPlace] = await Promise.all([directory.isInPlace(), directory.close()]);
  expect([isInPlace, directory.replacement]).toEqual([true, undefined]);
});
