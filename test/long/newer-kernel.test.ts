// Boots two nodes of Debian 13 with the manual's kernel from backports, and with NetworkManager in the recipe.
import { expect, it } from 'vitest';
import { nodesWork, twoNodesOf } from './next-debian/two-nodes.ts';

const recipe = `from: debian-13
repositories:
  backports: { url: http://deb.debian.org/debian, suite: trixie-backports }
kernel: linux-image-amd64/trixie-backports
packages: [podman, crun, uidmap, passt, busybox-static, network-manager]
`;

const nodes = twoNodesOf('newer-kernel', recipe);

it('NetworkManager leaves the interfaces of farm.yaml alone, and lets the boot go on', async () => {
  expect(await nodes.on('n1', 'systemctl is-active NetworkManager-wait-online; true')).toBe('active');
  expect(await nodes.on('n1', 'nmcli -t -f DEVICE,STATE device | cat')).toMatch(/eth0:unmanaged\neth1:unmanaged/);
});

nodesWork(nodes);
