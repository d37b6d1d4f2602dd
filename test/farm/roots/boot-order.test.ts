import { expect, it } from 'vitest';
import { ServedNode } from '../managed/served-node.ts';

it("a boot drops an unchanged copy of /etc/passwd before the image's new accounts are added to it", async () => {
  const node = await ServedNode.start({});
  await node.boot();
  await node.replace('/etc/passwd', (await node.read('/etc/passwd')) ?? '');
  const passwd = 'root:x:0:0::/root:/bin/bash\nmunge:x:100:100::/:/bin/false\n';
  await node.newImage({ 'etc/passwd': passwd });
  expect(node.conflicts()).toEqual([]);
  await node.boot();
  expect([await node.read('/etc/passwd'), node.conflicts()]).toEqual([passwd, []]);
});
