// Tests which versions a roll-out refuses before it restarts any node.
import { expect, it } from 'vitest';
import { parseFarm } from '../../../src/config/config.ts';
import { imagesDirectory } from '../../../src/config/directory.ts';
import { requireBootable } from '../../../src/features/rollout/bootable.ts';
import { Images } from '../../../src/image-store/images.ts';
import { makeImage } from '../../support/made-image.ts';
import { temporaryDirectory } from '../../vfs/fixtures.ts';

it.each([
  { sealed: false, opensTunnel: false, root: 'nfs', refusal: undefined },
  { sealed: true, opensTunnel: true, root: 'nfs', refusal: undefined },
  { sealed: true, opensTunnel: false, root: 'nfs', refusal: 'cannot open the tunnel' },
  { sealed: false, opensTunnel: true, root: 'ram', refusal: 'it has no squashfs, which profile default needs' },
])('a version without a squashfs: %j', async ({ sealed, opensTunnel, root, refusal }) => {
  const directory = temporaryDirectory();
  const lines = [
    'name: lab',
    `sealed: ${sealed}`,
    'networks: { main: { interface: eth1, address: 10.11.0.1/24 } }',
    `profiles: { default: { image: small, root: ${root} } }`,
    'nodes: { n1: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.0.10 } }',
  ];
  const farm = parseFarm(lines.join('\n'), directory);
  const version = await makeImage(imagesDirectory(directory), { name: 'small', files: {}, initramfs: { opensTunnel } });
  const check = () => requireBootable(farm, new Images(directory, []), `small/${version}`);
  if (refusal === undefined) expect(check).not.toThrow();
  else expect(check).toThrow(refusal);
});
