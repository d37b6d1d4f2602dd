// Tests what farm makes of real mounts: a file system that has shut down, and a part of one. Needs root.
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { isWholeFileSystem } from '../../../src/base/files/mounts.ts';
import { parseFarm } from '../../../src/config/config.ts';
import { failedSharedPathFindings } from '../../../src/doctor/disks/shared-space.ts';
import { openDiskTree } from '../../../src/vfs/disk/open-disk-tree.ts';
import { bytesFor, formats } from '../../support/failing-disk/volume.ts';
import { needs } from '../../support/needs.ts';
import { nfsFixture } from '../../support/nfs-fixture.ts';

describe('a mounted disk', needs('root'), () => {
  let base: string;
  let disk: string;

  beforeEach(() => {
    base = mkdtempSync(join(tmpdir(), 'farm-mounted-'));
    disk = join(base, 'a disk');
    const image = join(base, 'image');
    const [program, ...args] = formats.xfs;
    mkdirSync(disk);
    writeFileSync(image, '');
    truncateSync(image, bytesFor('xfs'));
    execFileSync(program, [...args, image]);
    execFileSync('mount', ['-o', 'loop', image, disk]);
  });
  afterEach(() => {
    spawnSync('umount', ['--lazy', '--all-targets', disk]);
    rmSync(base, { recursive: true });
  });

  test('can be unmounted once its tree is closed, even if XFS has shut down', async () => {
    const tree = openDiskTree({ directory: disk, state: join(base, 'state'), clock: Date });
    const { client, root } = nfsFixture(tree);
    expect((await client.mkdir(root, 'folder')).status).toBe(0);
    execFileSync('xfs_io', ['-x', '-c', 'shutdown', disk]);
    await tree.close();
    expect(spawnSync('umount', [disk], { encoding: 'utf8' }).stderr).toBe('');
  });

  test('of a shared path is a finding of doctor once XFS has shut down', () => {
    const networks = 'sealed: false\nnetworks: { main: { interface: eth1, address: 10.11.0.1/24 } }';
    const farm = parseFarm(`name: lab\n${networks}\nprofiles: { default: { shared: [/home, /opt] } }\n`, base);
    mkdirSync(join(base, 'shared'));
    symlinkSync(disk, join(base, 'shared/home'));
    expect(failedSharedPathFindings(base, farm)).toEqual([]);
    execFileSync('xfs_io', ['-x', '-c', 'shutdown', disk]);
    expect(failedSharedPathFindings(base, farm)).toMatchObject([
      { state: 'bad', message: 'the disk with shared/home has failed, so nodes cannot use /home' },
    ]);
  });

  test('is a whole file system, unlike a directory of it, even if that is mounted too', () => {
    const part = join(disk, 'part');
    const bound = join(base, 'bound');
    for (const directory of [part, bound]) mkdirSync(directory);
    execFileSync('mount', ['--bind', part, bound]);
    expect([disk, part, bound].map(isWholeFileSystem)).toEqual([true, false, false]);
  });
});
