// Tests which files go into a boot pack, and how they are stored.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { packedPaths, writeBootPack } from '../../../src/image/boot/boot-pack.ts';
import { neededLibraries } from '../../../src/image/formats/elf.ts';
import { formatMtree } from '../../../src/image/formats/mtree.ts';
import { RootWriter } from '../../../src/image/root/root-writer.ts';

const mtime = { seconds: 1_750_000_000, nanoseconds: 5 };
const metadata = { mode: 0o644, uid: 0, gid: 0, mtime };
/** The host's, which is linked with libc.so.6. */
const program = readFileSync('/bin/true');

/** Returns the path of the root's pack. A text that starts with `->` is a symlink; files named secret have mode 0600. */
async function packOf(files: Readonly<Record<string, string | Buffer>>): Promise<string> {
  const building = mkdtempSync(join(tmpdir(), 'farm-pack-'));
  onTestFinished(() => rmSync(building, { recursive: true }));
  const root = new RootWriter(join(building, 'root'));
  root.addDirectory('.', { ...metadata, mode: 0o755 });
  for (const [path, content] of Object.entries(files)) {
    root.addParents(path, mtime);
    const mode = path.endsWith('secret') ? 0o600 : 0o644;
    if (typeof content === 'string' && content.startsWith('->')) root.addSymlink(path, metadata, content.slice(2));
    else await root.addFile(path, { ...metadata, mode }, [Buffer.from(content)]);
  }
  writeFileSync(join(building, 'root.mtree'), formatMtree(root.finish()));
  await writeBootPack(building, new AbortController().signal);
  return join(building, 'boot.pack');
}

test('a program brings its libraries, through symlinks', async () => {
  const pack = await packOf({
    'usr/bin/bash': program,
    'usr/bin/unused': program,
    'usr/lib/x86_64-linux-gnu/libc.so.6': '->../../../lib/libc-2.41.so',
    lib: '->/usr/lib',
    'usr/lib/libc-2.41.so': 'libc',
    'opt/other/libc.so.6': 'another',
  });
  expect(packedPaths(pack)).toEqual(['/usr/bin/bash', '/usr/lib/libc-2.41.so']);
});

test('an image adds and excludes files, but none that not everybody may read', async () => {
  const pack = await packOf({
    'etc/farm/boot-pack': '# comment\r\n/opt/b\r\n/opt/*\r\n!/usr/bin/bash\r\n/nowhere\r\n',
    'usr/bin/bash': 'bash',
    'opt/a b': 'first',
    'opt/b': 'second',
    'opt/secret': 'key',
    'opt/empty': '',
    'opt/loop': '->loop',
  });
  expect(execFileSync('zstd', ['-dc', pack], { encoding: 'utf8' })).toMatch(
    /^\d+ 6 0 0 1750000000 5 opt\/b\n\d+ 5 0 0 1750000000 5 opt\/a b\n\nsecondfirst$/,
  );
});

test('a root with none of the files has no pack', async () => {
  expect(existsSync(await packOf({ 'bin/busybox': 'busybox' }))).toBe(false);
});

test('a damaged program is read without an error', () => {
  const needed = (bytes: Buffer) => neededLibraries((offset, length) => bytes.subarray(offset, offset + length));
  expect(needed(program)).toContain('libc.so.6');
  for (let at = 0; at < 1024; at++) {
    expect(needed(program.subarray(0, at))).toEqual([]);
    expect(needed(Buffer.from(program).fill(0xff, at, at + 4))).toBeInstanceOf(Array);
  }
});
