// Tests the real tree at /mfs/N on this kernel, in a mount namespace. A tmpfs is the node's root.
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest';
import { bundle } from '../support/namespaces.ts';

const scratch = mkdtempSync(join(tmpdir(), 'farm-own-tree-'));
const program = join(scratch, 'node.mjs');
const top = join(scratch, 'top');
let child: ChildProcessWithoutNullStreams;
let answers: AsyncIterator<string>;

async function ask(line: string): Promise<string> {
  child.stdin.write(`${line}\n`);
  return JSON.parse((await answers.next()).value);
}

/** Runs a line that must print nothing. */
async function quietly(line: string): Promise<void> {
  expect(await ask(line), line).toBe('');
}

const tmpfs = (at: string) => `mkdir -p "${at}"; mount -t tmpfs tmpfs "${at}"`;
const proc = (at: string) => `mkdir -p "${at}"; mount -t proc proc "${at}"`;

beforeAll(async () => {
  mkdirSync(top);
  await bundle(new URL('own-tree-node.ts', import.meta.url), program);
});

beforeEach(async () => {
  child = spawn('unshare', ['--mount', process.execPath, program, top]);
  answers = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  await quietly(`mount -t tmpfs tmpfs ${top}; mount --make-shared ${top}`);
  await quietly(`${tmpfs('tmp')}; mkdir proc; : > proc/covered; ${proc('proc')}; mknod null c 1 3`);
  // Like NFS from 127.0.0.1, hugetlbfs is a type that peers do not see.
  await quietly('mkdir mfs; mount -t hugetlbfs none mfs; mkdir mfs/1');
});

afterEach(async () => {
  child.stdin.end();
  await once(child, 'close');
});

afterAll(() => rmSync(scratch, { recursive: true }));

test('the node sees its own files, and the other mounts as empty directories, /mfs included', async () => {
  await quietly('check');
  await quietly('echo hello > mfs/1/tmp/f; [ tmp/f -ef mfs/1/tmp/f ]');
  expect(await ask('cd mfs/1; find . | sort | xargs')).toBe('. ./mfs ./null ./proc ./tmp ./tmp/f');
  expect(await ask('cat null; cat mfs/1/null')).toMatch(/^cat: mfs\/1\/null: Permission denied$/);
  expect(await ask('mkdir mfs/1/proc/d')).toMatch(/Read-only file system/);
});

test('a network namespace that is bound to a file, as that of /mfs is, does not get into the copy', async () => {
  await quietly(': > tmp/network; unshare --net=tmp/network true');
  await quietly('check');
  expect(await ask('stat -f -c %T tmp/network mfs/1/tmp/network')).toBe('nsfs\ntmpfs');
});

test('a later mount appears at once, and leaves with its original', async () => {
  await quietly('check');
  expect(await ask(`${tmpfs('tmp/stick')}; echo hello > tmp/stick/f; cat mfs/1/tmp/stick/f`)).toBe('hello');
  await quietly('umount tmp/stick; rmdir tmp/stick');
});

test('a later mount that peers do not see is hidden, and its directory can be removed afterwards', async () => {
  await quietly('check');
  await quietly(`${proc('tmp/ä b')}; : > tmp/file; mount --bind proc/version tmp/file`);
  await quietly('check');
  await quietly('ls -A "mfs/1/tmp/ä b"; cat mfs/1/tmp/file; [ -e "tmp/ä b/version" ]; grep -q Linux tmp/file');
  await quietly('umount "tmp/ä b" tmp/file; rm -r tmp/*');
});

test("unmounting /mfs leaves the node's own mounts alone", async () => {
  const mounts = `grep ${top} /proc/self/mountinfo | grep -v ${top}/mfs`;
  const before = await ask(mounts);
  await quietly('check');
  await quietly('umount -l mfs');
  expect(await ask(mounts)).toBe(before);
});

test('a mount that the copy lacks is added', async () => {
  await quietly('check');
  await quietly('echo hello > tmp/f; umount mfs/1/tmp');
  await quietly('check');
  expect(await ask('cat mfs/1/tmp/f')).toBe('hello');
});

test('without shared mounts nothing is bound, and the log says why', async () => {
  await quietly('mount --make-private tmp');
  expect(await ask('check')).toBe(`mfs.not-bound ${top}/tmp is not a shared mount`);
  await quietly('ls -A mfs/1');
});
