// Which images get farm's settings for Podman.
import { expect, it } from 'vitest';
import { builtinOverlays } from '../../src/cli/package.ts';
import { parseFarm } from '../../src/config/config.ts';
import { withoutUnusedPodmanSettings } from '../../src/image-store/podman-settings.ts';
import { trialOverlay } from '../../src/overlays/farm-overlay.ts';
import { temporaryDirectory, testImage } from '../vfs/fixtures.ts';

it.each([
  [
    'podman',
    [
      'usr/share/containers/storage.conf',
      'usr/share/containers/storage.rootful.conf.d/00-farm.conf',
      'usr/share/containers/storage.rootless.conf.d/00-farm.conf',
    ],
  ],
  ['other', []],
])('an image with /usr/bin/%s gets %j', (program, expected) => {
  const directory = temporaryDirectory();
  const yaml =
    'name: lab\nnetworks: { main: { interface: eth1, address: 10.11.0.1/24 } }\nusers: { ann: { uid: 1001 } }\n';
  const { files } = trialOverlay(parseFarm(yaml, directory), directory, builtinOverlays);
  const image = testImage('test/000000000001', { 'usr/': '', 'usr/bin/': '', [`usr/bin/${program}`]: 'a program' });
  const paths = withoutUnusedPodmanSettings(files, image).map(({ path }) => path);
  expect(paths.includes('etc/systemd/system/farm-containers.service')).toBe(program === 'podman');
  expect(paths.filter((path) => path.startsWith('usr/share/containers'))).toEqual(expected);
});
