// Tests the times that overlay files get over an image.
import { expect, it } from 'vitest';
import { resolveBasePath } from '../../src/vfs/base.ts';
import { graft } from '../../src/vfs/graft.ts';
import { imageOf } from './updates/node.ts';

const image = imageOf({ '/etc': {} });

function timeOf(path: string, text: string) {
  const body = { kind: 'bytes', bytes: Buffer.from(text) } as const;
  const file = { path, mode: 0o644, uid: 0, gid: 0, size: text.length, body };
  return resolveBasePath(graft(image, [file]), path)?.mtime;
}

it('an edit that keeps the size changes the seconds, which are all that Python and rsync compare', () => {
  expect(timeOf('etc/limits.py', 'days = 10')?.seconds).not.toBe(timeOf('etc/limits.py', 'days = 90')?.seconds);
  expect(timeOf('etc/limits.py', 'days = 10')).toEqual(timeOf('etc/limits.py', 'days = 10'));
});
