// Tests reading a folder that its owner changes between the listing and the copy, or fills with entries.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { maxEntries, SourceFolder } from '../../../src/features/school/handouts/source-folder.ts';
import holdLease from '../../support/hold-lease.pl' with { type: 'text' };

let home = '';
let fd = -1;
let folder: SourceFolder;

beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'farm-source-'));
  mkdirSync(join(home, 'task/data'), { recursive: true });
  mkdirSync(join(home, 'elsewhere'));
  writeFileSync(join(home, 'task/data/answer'), 'mine');
  writeFileSync(join(home, 'elsewhere/answer'), 'secret');
  fd = openSync(home, 'r');
  folder = new SourceFolder(fd, ['task'], userInfo().uid);
});
afterEach(() => {
  closeSync(fd);
  rmSync(home, { recursive: true });
});

it.each([
  ['ln -sf ../../elsewhere/answer data/answer', 'a symbolic link'],
  ['rm -r data; ln -s ../elsewhere data', 'a symbolic link'],
  ['rm data/answer; mkfifo data/answer', 'neither a file nor a folder'],
  ['rm data/answer; mkdir data/answer', 'it has become a folder'],
])('a listed file is not opened after "%s"', (line, reason) => {
  const read = (): string => folder.read(['data', 'answer'], (file) => readFileSync(file, 'utf8'));
  expect(read()).toBe('mine');
  execFileSync('sh', ['-ec', line], { cwd: join(home, 'task') });
  expect(read).toThrow(reason);
});

it('a file with a lease, as nfsd takes it for a node, is read once that is given up', async () => {
  const holder = spawn('perl', ['-e', holdLease, join(home, 'task/data/answer'), 'yields']);
  await once(holder.stdout, 'data');
  try {
    expect(folder.read(['data', 'answer'], (file) => readFileSync(file, 'utf8'))).toBe('mine');
  } finally {
    holder.stdin.end();
    await once(holder, 'close');
  }
});

it("another user's file is read only if everybody may read it", () => {
  execFileSync('sh', ['-ec', 'chmod -R a+rX task; echo >task/private; chmod 640 task/private'], { cwd: home });
  const { entries, leftOut } = new SourceFolder(fd, ['task'], userInfo().uid + 1).list();
  expect(entries.map(({ path }) => path.join('/'))).toEqual(['data', 'data/answer']);
  expect(leftOut).toEqual([{ path: ['private'], reason: 'it belongs to somebody else', hasNoContent: false }]);
});

it('the listing of a crowded folder is bounded, says so, and has the files above the crowd', () => {
  for (let index = 0; index < maxEntries; index++) writeFileSync(join(home, `task/data/${index}`), '');
  writeFileSync(join(home, 'task/essay'), '');
  const { entries, leftOut } = folder.list();
  expect([entries.length, entries.some(({ path }) => path[0] === 'essay')]).toEqual([maxEntries, true]);
  expect(leftOut).toEqual([{ path: ['data'], reason: 'everything after the first 5000 files and folders' }]);
});
