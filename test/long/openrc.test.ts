// Imports an OpenRC root, like Alpine's but built from Debian packages, and boots it into the cluster.
import { execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { hostMirror } from '../../src/image/apt/host-mirror.ts';
import { farm, labOf, makeFarm, waitForNodes } from '../support/farm-under-test.ts';
import { useOwnImages } from '../support/trial-boots.ts';

it('an OpenRC root boots, and its agent reports the node as up', async () => {
  const directory = makeFarm('openrc-test');
  useOwnImages(directory, 'debian-13');
  const root = join(directory, 'root.tar');
  const packages = 'sysvinit-core,openrc,kmod,iproute2';
  execFileSync(
    'mmdebstrap',
    ['--quiet', '--variant=apt', `--include=${packages}`, 'trixie', root, hostMirror('debian')],
    {
      stdio: 'inherit',
      timeout: 500_000,
    },
  );
  onTestFinished(() => rmSync(join(directory, 'images/openrc'), { recursive: true, force: true }));
  expect(farm(directory, 'image', 'import', 'openrc', root, '--kernel-from', 'debian-13')).toContain(
    'OpenRC starts the agent',
  );
  farm(directory, 'add-node', '52:54:00:aa:00:01');
  farm(directory, 'node', 'set', 'n1', 'image=openrc');
  const lab = await labOf(directory);
  onTestFinished(() => lab.down());
  const [node] = await waitForNodes(directory, ['n1'], ({ stage }) => stage === 'up', 400);
  expect(node?.agent).toMatchObject({ hostname: 'n1', id: 1 });
}, 1_200_000);
