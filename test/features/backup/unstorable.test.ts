// Which files go into the archive, and which of restic's errors make it incomplete.
import { lstatSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { ArchiveSelection } from '../../../src/features/backup/archive/selection.ts';
import { parseReadError } from '../../../src/features/backup/read-errors.ts';
import { temporaryDirectory } from '../../vfs/fixtures.ts';

it('counts nearly empty sparse files by owner and inode, and leaves a disk image that is in use to restic', () => {
  const selection = new ArchiveSelection(16 * 2 ** 30);
  const consider = (path: string, ino: bigint, uid: bigint, sizeGiB: bigint, usedMiB: bigint): void => {
    const stat = lstatSync(process.execPath, { bigint: true });
    Object.assign(stat, { ino, uid, size: sizeGiB << 30n, blocks: usedMiB << 11n });
    selection.consider(path, stat, Buffer.from(path));
  };
  consider('first', 1n, 1n, 10n, 0n);
  consider('link of first', 1n, 1n, 10n, 0n);
  consider('second', 2n, 1n, 10n, 0n);
  consider("another user's", 3n, 2n, 10n, 0n);
  consider('image', 4n, 1n, 500n, 600n);
  expect([...selection.paths]).toEqual(['second']);
});

const later = Number.MAX_SAFE_INTEGER;

it.each([
  ['shared/file', '{"Err":2}', later, 'changed'],
  ['shared/caf\uFFFD', '{"message":"lstat x: no such file or directory"}', later, 'changed'],
  ['shared/gone', '{}', later, 'changed'],
  ['shared/file', '{}', 0, 'changed'],
  ['shared/file', '{}', later, 'unread'],
  ['shared/file', '{"Err":5}', 0, 'unread'],
  ['shared/file', '{"message":"read not a directory: input/output error"}', 0, 'unread'],
  ['shared/deep', '{"Err":36}', 0, 'unread'],
  [`shared/${'d/'.repeat(300)}d`, '{"Err":36}', 0, 'changed'],
])('%s with the error %s in a backup that began at %d is %s', (item, error, beganMs, kind) => {
  const top = temporaryDirectory();
  mkdirSync(join(top, 'shared'));
  writeFileSync(join(top, 'shared/file'), '');
  expect(parseReadError(`{"item":"${item}","error":${error}}`, top, beganMs)).toMatchObject([{ kind }]);
});
