// Updates an image that 0.6.0 has made.
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempDisposableSync, readFileSync, readlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';

const top = join(import.meta.dirname, '../../..');

it('an update names the staged version that it replaces, with a command that stages it again', () => {
  using scratch = mkdtempDisposableSync(join(tmpdir(), 'farm-image-update-'));
  execFileSync('tar', ['-xpf', join(top, 'test/released/306e3e85/farm-306e3e85.tar.xz'), '-C', scratch.path], {
    stdio: 'ignore',
  });
  const cwd = join(scratch.path, 'farm');
  const farm = (words: string) => spawnSync(join(top, 'bin/farm'), words.split(' '), { cwd, encoding: 'utf8' });
  const link = join(cwd, 'images/hall/staged');
  const staged = readlinkSync(link);

  const again = `image update hall/${staged} --stage`;
  expect(farm('image update hall')).toMatchObject({ status: 0, stderr: expect.stringContaining(`farm ${again}\n`) });
  expect(farm(again)).toMatchObject({ status: 0, stderr: '' });
  expect(JSON.parse(readFileSync(join(link, 'manifest.json'), 'utf8'))).toMatchObject({ format: 2, from: staged });
}, 120_000);
