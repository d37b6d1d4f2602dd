// Tests the import of a root: what the image gets.
import { execFileSync } from 'node:child_process';
import {
  chownSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { importImage } from '../../../../src/image/build/import.ts';
import { parseMtree } from '../../../../src/image/formats/mtree.ts';
import { resolveFileInRoot } from '../../../../src/image/root/links.ts';
import { rootSource } from '../../../../src/image/root/root-source.ts';
import type { Kind } from '../../../../src/vfs/tree.ts';
import { bootableKernel, makeBootableRoot } from '../../../support/bootable-root.ts';
import { makeImage } from '../../../support/made-image.ts';
import { needs } from '../../../support/needs.ts';

describe('a program in a root', () => {
  const entry = (kind: Kind, target?: string) => ({ kind, target });
  const root = new Map([
    ['sbin', entry('symlink', 'usr/sbin')],
    ['usr', entry('directory')],
    ['usr/sbin', entry('directory')],
    ['usr/sbin/init', entry('symlink', '../lib/systemd')],
    ['usr/lib', entry('directory')],
    ['usr/lib/systemd', entry('file')],
    ['usr/sbin/halt', entry('symlink', '/usr/lib/./systemd')],
    ['usr/sbin/away', entry('symlink', '../../../../usr/lib/systemd')],
    ['usr/sbin/lost', entry('symlink', 'nowhere')],
    ['usr/sbin/round', entry('symlink', 'round')],
  ]);
  it.each([
    ['sbin/init', true],
    ['sbin/halt', true],
    ['sbin/away', true],
    ['sbin/lost', false],
    ['sbin/round', false],
    ['usr/sbin', false],
    ['sbin/none', false],
  ])('%s is found through symlinks as on the node: %s', (path, there) => {
    expect(resolveFileInRoot(root, path) !== undefined).toBe(there);
  });
});

// Each test builds a full image, which takes a second, or much longer under load.
describe('an imported root', { timeout: 60_000 }, () => {
  let top: string;
  let images: string;
  beforeEach(async () => {
    top = mkdtempSync(join(tmpdir(), 'farm-import-'));
    makeBootableRoot(top);
    images = join(top, 'srv/lab/images');
    mkdirSync(images, { recursive: true });
    await makeImage(images, { name: 'donor', files: {} });
  });
  afterEach(() => rmSync(top, { recursive: true }));

  async function imported(source: string): Promise<string> {
    const donor = join(images, 'donor', readlinkSync(join(images, 'donor/current')));
    const { directory } = await importImage({
      imageDirectory: join(images, 'server'),
      name: 'server',
      source: rootSource(source),
      kernel: undefined,
      busybox: '/bin/busybox',
      loaders: { directory: donor, manifest: JSON.parse(readFileSync(join(donor, 'manifest.json'), 'utf8')) },
      signingKey: undefined,
      onProgress: () => {},
      signal: AbortSignal.timeout(60_000),
    });
    return directory;
  }

  const paths = (directory: string) => parseMtree(readFileSync(join(directory, 'root.mtree'))).map(({ path }) => path);

  it("may be this server's own, in which case the farm, its keys and its images are excluded", async () => {
    const found = paths(await imported(top));
    expect(found).toContain('srv');
    expect(found.filter((path) => path.startsWith('srv/'))).toEqual([]);
  });

  it('is refused if its kernel is cut off, but not for the rounding of its size', async () => {
    const kernel = bootableKernel('');
    kernel.writeUInt32LE((kernel.length - 1024) / 16, 0x1f4);
    const write = (bytes: number): void => {
      for (const name of readdirSync(join(top, 'boot')).filter((each) => each.startsWith('vmlinuz-')))
        writeFileSync(join(top, 'boot', name), kernel.subarray(0, bytes));
    };
    write(kernel.length - 17);
    await expect(imported(top)).rejects.toMatchObject({
      code: 'image.kernel',
      message: expect.stringContaining('cut off: it has 8175 bytes'),
    });
    write(kernel.length - 15);
    expect(lstatSync(join(await imported(top), 'kernel')).size).toBe(8177);
  });

  it('has the mount points of a node, even if the tar has none', async () => {
    const tar = join(top, 'srv/root.tar');
    execFileSync('tar', ['-C', top, '-cf', tar, 'boot', 'etc', 'lib', 'usr', 'var']);
    expect(paths(await imported(tar))).toEqual(expect.arrayContaining(['dev', 'proc', 'run', 'sys', 'tmp']));
  });

  it('is readable by the owner of images/, regardless of importing user and umask', needs('root'), async () => {
    chownSync(images, 1234, 5678);
    const umask = process.umask(0o077);
    const directory = await imported(top).finally(() => process.umask(umask));
    const beside = readdirSync(directory).filter((name) => name !== 'root');
    for (const path of ['..', '.', ...beside, 'loaders/ipxe.efi']) {
      const { uid, gid, mode } = lstatSync(join(directory, path));
      expect({ path, uid, gid, mode: mode & 0o777 }).toEqual({
        path,
        uid: 1234,
        gid: 5678,
        mode: mode & 0o040000 ? 0o755 : 0o644,
      });
    }
  });
});
