// Programs that are not installed.
import { expect, it } from 'vitest';
import { run } from '../../src/base/processes.ts';

it('names the package of a missing program', async () => {
  await expect(run('depmod', [], { env: { PATH: '/nonexistent' } })).rejects.toMatchObject({
    code: 'program.missing',
    hint: 'apt-get install kmod',
  });
});
