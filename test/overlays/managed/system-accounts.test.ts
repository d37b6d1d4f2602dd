// Tests that a node with its own account files gets the system accounts of a later image.
import { expect, it } from 'vitest';
import { loadFarm } from '../../../src/config/config.ts';
import { managedFileFindings } from '../../../src/doctor/nodes/managed-files.ts';
import { ServedNode } from './served-node.ts';

const first = {
  'etc/passwd': 'root:x:0:0::/root:/bin/sh\n',
  'etc/group': 'root:x:0:\n',
  'etc/shadow': 'root:*:1::::::\n',
  'etc/gshadow': 'root:*::\n',
};
const daemon = {
  'etc/passwd': '_lldpd:x:103:104::/run/lldpd:/usr/sbin/nologin\n',
  'etc/group': '_lldpd:x:104:\n',
  'etc/shadow': '_lldpd:!:1::::::\n',
  'etc/gshadow': '_lldpd:!::\n',
};
const paths = ['etc/passwd', 'etc/group', 'etc/shadow', 'etc/gshadow'] as const;
type Lines = Partial<typeof first>;

const joined = (...parts: readonly Lines[]) =>
  Object.fromEntries(paths.map((path) => [path, parts.map((part) => part[path] ?? '').join('')]));

/** The node adds its `own` lines, and then boots an image that has added others. */
async function afterUpdate(own: Lines, ofImage: Lines = daemon) {
  const node = await ServedNode.start({});
  await node.newImage(first);
  await node.boot();
  for (const [path, text] of Object.entries(joined(first, own))) if (path in own) await node.replace(`/${path}`, text);
  await node.newImage(joined(first, ofImage));
  await node.boot();
  const seen: Record<string, string | undefined> = {};
  for (const path of paths) seen[path] = await node.read(`/${path}`);
  const warnings = (await managedFileFindings(loadFarm(node.directory))).map(({ message }) => message);
  return { seen, warnings, conflicts: node.conflicts() };
}

it('a node on which useradd has run keeps its user, gets the daemon, and still has conflicts', async () => {
  const tester = {
    'etc/passwd': 'tester:x:1000:1000::/home/tester:/bin/sh\n',
    'etc/group': 'tester:x:1000:\n',
    'etc/shadow': 'tester:!:1::::::\n',
    'etc/gshadow': 'tester:!::\n',
  };
  expect(await afterUpdate(tester)).toEqual({
    seen: joined(first, tester, daemon),
    warnings: [],
    conflicts: ['/etc/group', '/etc/gshadow', '/etc/passwd', '/etc/shadow'],
  });
});

it('a node that has only its own shadow gets the line there', async () => {
  const own = { 'etc/shadow': 'old:!:1::::::\n' };
  expect((await afterUpdate(own)).seen).toEqual(joined(first, own, daemon));
});

it("an ordinary user of the image is not added, since the node's administrator may have removed it", async () => {
  const own = { 'etc/passwd': 'tester:x:1001:100::/:/bin/sh\n' };
  const { seen } = await afterUpdate(own, { 'etc/passwd': 'guest:x:1000:100::/:/bin/sh\n' });
  expect(seen).toEqual(joined(first, own));
});

it.each([
  ['uid', { 'etc/passwd': 'local:x:103:65534::/:/bin/false\n' }],
  ['gid', { 'etc/passwd': 'local:x:200:104::/:/bin/false\n', 'etc/group': 'local:x:104:\n' }],
])('an account whose %s the node has given to another is left out, and doctor names it', async (_, own) => {
  const { seen, warnings } = await afterUpdate(own);
  expect(seen['etc/passwd']).toBe(first['etc/passwd'] + own['etc/passwd']);
  expect(warnings).toEqual([expect.stringMatching(/^n1: .* _lldpd are missing, because the node has given their ids/)]);
});

it('a system account that the node has deleted stays so, also through an image without it', async () => {
  const node = await ServedNode.start({});
  await node.newImage(joined(first, daemon));
  await node.boot();
  for (const path of paths) await node.replace(`/${path}`, `${first[path]}own:!:70000:70000:::\n`);
  for (const image of [joined(first, daemon), joined(first), { ...joined(first, daemon), 'etc/new': '' }]) {
    await node.newImage(image);
    await node.boot();
    for (const path of paths) expect(await node.read(`/${path}`)).not.toContain('_lldpd');
  }
});

it.each([
  ['all four files', paths, 'with'],
  ['all four files', paths, 'before'],
  ['passwd', ['etc/passwd'], 'before'],
  ['the groups', ['etc/group', 'etc/gshadow'], 'with'],
  ['shadow', ['etc/shadow'], 'with'],
] as const)('an undone revert of %s gets the new daemon, but not a deleted one (%#)', async (_, reverted, when) => {
  const deleted = Object.fromEntries(
    paths.map((path) => [path, daemon[path].replace('_lldpd', 'old').replace(/:10/g, ':20')]),
  );
  const own = Object.fromEntries(paths.map((path) => [path, 'own:!:70000:70000:::\n']));
  const node = await ServedNode.start({});
  await node.newImage(joined(first, deleted));
  await node.boot();
  for (const [path, text] of Object.entries(joined(first, own))) await node.replace(`/${path}`, text);
  await node.command(
    'revert',
    reverted.map((path) => `/${path}`),
  );
  if (when === 'before') await node.boot();
  await node.newImage(joined(first, deleted, daemon));
  await node.boot();
  for (const path of reverted) expect(await node.read(`/${path}`)).not.toContain('own');
  expect(node.reverts).toEqual(['n1']);
  await node.command('undo');
  await node.boot();
  for (const path of paths) expect(await node.read(`/${path}`)).toBe(joined(first, own, daemon)[path]);
});
