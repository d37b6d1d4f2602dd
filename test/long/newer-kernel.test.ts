// Boots two nodes of Debian 13 with the manual's kernel from backports, and with NetworkManager in the recipe.
import { describe, expect, it, onTestFinished } from 'vitest';
import { farm, labOf, makeFarm, onConsole, waitForNodes } from '../support/farm-under-test.ts';
import { setInFarm } from '../support/native-queue.ts';
import { nodesWork, twoNodesOf } from './next-debian/two-nodes.ts';

const recipe = `from: debian-13
repositories:
  backports: { url: http://deb.debian.org/debian, suite: trixie-backports }
kernel: linux-image-amd64/trixie-backports
packages: [podman, crun, uidmap, passt, busybox-static, network-manager]
`;

describe('two nodes', () => {
  const nodes = twoNodesOf('newer-kernel', recipe);

  it('NetworkManager leaves the interfaces of farm.yaml alone, and lets the boot go on', async () => {
    expect(await nodes.on('n1', 'systemctl is-active NetworkManager-wait-online; true')).toBe('active');
    expect(await nodes.on('n1', 'nmcli -t -f DEVICE,STATE device | cat')).toMatch(/eth0:unmanaged\neth1:unmanaged/);
  });

  nodesWork(nodes);
});

// `interfaces` starts udev's scan by itself. Here nothing else does, since a lab masks the deferred units.
it('without `interfaces`, NetworkManager does not hold up the boot either', async () => {
  const directory = makeFarm('network-manager-test', 'newer-kernel');
  // A mount is what makes the boot wait for the network.
  setInFarm(directory, ['profiles', 'default', 'shared'], ['/home']);
  farm(directory, 'add-node', '52:54:00:de:00:01');
  const lab = await labOf(directory);
  onTestFinished(() => lab.down());
  await waitForNodes(directory, ['n1'], ({ stage }) => stage === 'up', 400);
  const states = 'systemctl is-system-running --wait | cat; systemctl is-active NetworkManager-wait-online | cat';
  expect(await onConsole(lab, 'n1', states, 180)).toBe('running\nactive');
});
