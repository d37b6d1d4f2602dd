// Tests that the built-in keys and resolver give way to the administrator's tagged files, in an overlay or an image.
import { describe, expect, it } from 'vitest';
import { publicKey, ServedNode } from './served-node.ts';

const keyFiles = ['/root/.ssh/authorized_keys', '/etc/ssh/farm_authorized_keys'];
const examiner = publicKey('examiner');

async function bootedWith(place: string, path: string, text: string, network = ''): Promise<ServedNode> {
  const node = await ServedNode.start({});
  if (place === 'image') await node.newImage({ [path]: text });
  else node.onServer(`overlays/root/${path}`, text);
  await node.configure({ network, otherNodes: 'n2: { id: 2, mac: "52:54:00:12:34:57", ip: 10.11.0.11 }' });
  await node.boot();
  return node;
}

async function keysOf(node: ServedNode): Promise<readonly string[]> {
  const keys = new Set<string>();
  for (const path of keyFiles) for (const line of (await node.lines(path)) ?? []) keys.add(line);
  return [...keys];
}

describe.each(['overlay', 'image'])('in the %s', (place) => {
  it.each([
    ['root/.ssh$$GROUP=default$$/authorized_keys', [examiner]],
    ['root$$HOST=n1$$/.ssh/authorized_keys', [examiner]],
    ['root/.ssh/authorized_keys$$HOST=n1$$', [examiner]],
    ['root/.ssh$$CLIENT$$/authorized_keys$$HOST=n1$$', [examiner]],
    ['root/.ssh$$HOST=n1$$/known_hosts', []],
    ['root/.ssh$$HOST=n2$$/authorized_keys', [publicKey('boss')]],
  ])('%s decides which keys open n1', async (path, keys) => {
    expect(await keysOf(await bootedWith(place, path, `${examiner}\n`))).toEqual(keys);
  });

  it.each(['HOST=n1', 'GROUP=default', 'IP=10.0.0.0_8'])('resolv.conf for %s wins over the link', async (tag) => {
    const node = await bootedWith(place, `etc/resolv.conf$$${tag}$$`, 'nameserver 10.11.0.53\n', 'dhcp: proxy');
    expect(await node.read('/etc/resolv.conf')).toBe('nameserver 10.11.0.53\n');
  });

  it.each(['HOST=n2', 'GROUP=exam'])('resolv.conf for %s leaves n1 the link', async (tag) => {
    const node = await bootedWith(place, `etc/resolv.conf$$${tag}$$`, 'nameserver 10.11.0.53\n', 'dhcp: proxy');
    const id = (await node.find('/etc/resolv.conf')) ?? expect.unreachable();
    expect((await node.tree()).attributes(id).kind).toBe('symlink');
  });
});
