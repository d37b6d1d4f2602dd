// Contents of private files while the disk fails.
import { readdirSync, readlinkSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { OpenFiles } from '../../../src/tree/open-files.ts';
import { Contents } from '../../../src/tree/private/contents.ts';
import { temporaryDirectory } from '../fixtures.ts';

test('trees that share an open-file cache share its limit, and each closes only its own files', () => {
  const top = temporaryDirectory();
  const files = new OpenFiles(10);
  const trees = ['n1', 'n2', 'n3'].map((node) => new Contents(join(top, node), 'owner', files));
  const open = (node = '') =>
    readdirSync('/proc/self/fd').filter((fd) => linkOf(fd).startsWith(join(top, node, '/'))).length;
  for (const contents of trees) for (let file = 1; file <= 8; file++) contents.write(file, Buffer.from('x'), 0, 0);
  expect([open(), open('n1'), open('n2'), open('n3')]).toEqual([10, 0, 2, 8]);
  trees[2]?.close();
  expect([open('n2'), open('n3')]).toEqual([2, 0]);
  files.close();
});

function linkOf(fd: string): string {
  try {
    return readlinkSync(`/proc/self/fd/${fd}`);
  } catch {
    return ''; // the descriptor of the listing itself
  }
}

test('a failed directory sync fails all affected files, not only the first', async () => {
  const top = temporaryDirectory();
  const contents = new Contents(join(top, 'content'));
  const files = [1, 2, 3, 4, 5, 6, 7, 8];
  for (const file of files) contents.write(file, Buffer.from('x'), 0, 0);
  renameSync(join(top, 'content'), join(top, 'away')); // the files stay open, but their directory cannot be synced
  const refused = await Promise.allSettled(files.map((file) => contents.sync(file)));
  expect(refused.map(({ status }) => status)).toEqual(files.map(() => 'rejected'));
  renameSync(join(top, 'away'), join(top, 'content'));
  await Promise.all(files.map((file) => contents.sync(file)));
  contents.close();
});
