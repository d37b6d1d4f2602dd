// Tests the warnings and hints for what `root: nfs` cannot preserve of an imported root.
import { expect, it } from 'vitest';
import {
  findNfsLimitations,
  findUserVersions,
  programsWithCapabilities,
  withoutLabelled,
} from '../../../src/image/build/nfs-limitations.ts';
import { loadRecipe } from '../../../src/image/recipe.ts';

const label = ['security.selinux', Buffer.from('l')] as const;
const capability = ['security.capability', Buffer.from('c')] as const;
const attributes = new Map([
  ['usr/bin/ping', new Map([label, capability])],
  ['etc/hosts', new Map([label])],
  ['usr/bin/arping', new Map([capability])],
]);

it('programs with capabilities are reported with a hint', () => {
  expect(findNfsLimitations('rocky', programsWithCapabilities(attributes, []))).toEqual([
    {
      message:
        'with `root: nfs` these programs lose their capabilities, and may work for root only: /usr/bin/arping /usr/bin/ping',
      hint: '`root: ram` keeps them; or let a program run as root: farm image exec rocky -- chmod u+s /usr/bin/arping',
    },
  ]);
  expect(findNfsLimitations('rocky', [])).toEqual([]);
});

it('ping is not reported in an image that lets users ping', () => {
  expect(programsWithCapabilities(attributes, loadRecipe('debian-12').files)).toEqual(['usr/bin/arping']);
});

it('files with only an SELinux label do not count as damaged', () => {
  expect(withoutLabelled(['acl', 'etc/hosts', 'usr/bin/ping'], attributes)).toEqual(['acl', 'usr/bin/ping']);
});

it('names a version for one user, unless it is for new homes', () => {
  expect(findUserVersions([{ path: 'etc/skel/a$$UID=5$$' }, { path: 'etc/b$$HOST=n1$$' }])).toEqual([]);
  expect(findUserVersions([{ path: 'etc/token$$UID=5$$' }])[0]?.message).toContain('nobody gets /etc/token$$UID=5$$');
});
