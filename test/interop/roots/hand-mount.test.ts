// Tests that a real server tells a node's boot from a mount of its image by hand. Needs root.
import { expect, it, onTestFinished } from 'vitest';
import { makeImage } from '../../support/made-image.ts';
import { MountingFarm } from '../support/mounting-farm.ts';

/** Does what the initramfs does before it mounts the root. */
const registerKey = /* sh */ `key=$(od -An -N32 -tx1 /dev/urandom | tr -d ' \\n')
  printf %s "$key" | sha256sum | timeout 60 busybox nc -l -p 913 >/dev/null &
  curl -sS --noproxy '*' --interface 10.11.0.11 -d "$key" http://10.11.0.1/boot-key`;

it('a node forgets once for each key that it has registered', { timeout: 180_000 }, async () => {
  const farm = new MountingFarm();
  onTestFinished(() => farm.remove());
  await farm.build(undefined, ', forget: true');
  const image = { name: 'debian-13', files: { 'etc/issue': 'y' } };
  const path = `/debian-13/${await makeImage(`${farm.directory}/images`, image)}`;
  await farm.serve();
  const mount = async () => (await farm.nfs.mount(path)).handle ?? expect.unreachable();
  const hasNote = async () => (await farm.nfs.lookup(await mount(), 'note')).status === 0;

  expect(await farm.sh(registerKey)).toBe('registered\n');
  await farm.nfs.create(await mount(), 'note');
  expect((await farm.nfs.mount(farm.bootPath)).handle).toBeUndefined();
  expect(await hasNote()).toBe(true);
  expect(await farm.sh(registerKey)).toBe('registered\n');
  expect(await hasNote()).toBe(false);
});
