// Builds Debian testing from a recipe, and boots two nodes of it. docs/images/building.md says what has passed.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { expect, it } from 'vitest';
import type { ImageManifest } from '../../src/image/manifest.ts';
import { nodesWork, twoNodesOf } from './next-debian/two-nodes.ts';

// A mirror's copy of testing expires within a week.
const recipe = `from: debian-13
suite: forky
accept_expired: true
packages: [podman, crun, uidmap, passt, busybox-static, nfs-kernel-server]
files:
  /etc/systemd/system/nfs-server.service: { link: /dev/null }
`;

const nodes = twoNodesOf('next-debian', recipe, (directory) => {
  const entryPoints = [join(import.meta.dirname, 'next-debian/serve-nfs.ts')];
  const { outputFiles } = buildSync({ entryPoints, bundle: true, platform: 'node', format: 'esm', write: false });
  writeFileSync(join(directory, 'overlays/root/opt/serve-nfs.mjs'), outputFiles[0]?.contents ?? '');
});

it('the image has all loaders, and the memory test', () => {
  const path = join(nodes.directory(), 'images/next-debian/current/manifest.json');
  const { kernel, packages, missingLoaders }: ImageManifest = JSON.parse(readFileSync(path, 'utf8'));
  const versions = ['systemd', 'criu', 'podman', 'openssh-client', 'nfs-kernel-server'];
  console.log(`Linux ${kernel.release}, ${versions.map((name) => `${name} ${packages[name]}`).join(', ')}`);
  expect(missingLoaders).toBeUndefined();
});

nodesWork(nodes);

it("farm starts this release's mountd and nfsd, which then serve a directory", async () => {
  const on = (line: string) => nodes.on('n2', line);
  await on('mkdir /run/farm-nfsd /run/served; echo here >/run/served/file');
  await on('systemctl start proc-fs-nfsd.mount nfsdcld; exportfs -o fsid=0,ro 127.0.0.1:/run/served');
  expect(await on('/usr/lib/farm/runtime/bin/node /opt/serve-nfs.mjs 2>/dev/null')).toBe('serving');
  expect(
    await on(
      'mount -t nfs4 -o soft,port=$(cut -d " " -f 2 /proc/fs/nfsd/portlist | tail -n 1) 127.0.0.1:/ /mnt && ls /mnt',
    ),
  ).toBe('file');
});
