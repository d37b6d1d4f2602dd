// What farm finds in the roots of several distributions, and the kernel arguments that follow from it.
import { expect, it } from 'vitest';
import { neededKernelArgs } from '../../../src/image/distros/kernel-args.ts';
import { architectureOf, migrationOn, slurmOf, wantedPrograms } from '../../../src/image/distros/traits.ts';
import {
  debian,
  elfHeader,
  type Files,
  perlIn,
  rocky8,
  rocky9,
  runtime,
  slurmIn,
  viewOf,
} from '../../support/viewed-root.ts';

it('paths are resolved as on the node', async () => {
  const root = await viewOf({
    ...rocky9,
    'usr/sbin/away': { link: '../../../../usr/lib/systemd/systemd' },
    'usr/sbin/round': { link: 'round' },
    'usr/sbin/server': { link: '/bin/sh' },
  });
  expect(['sbin/init', 'sbin/away', 'sbin/round', 'sbin/server', 'sbin'].map((path) => root.has(path))).toEqual([
    ...[true, true],
    ...[false, false, false],
  ]);
  expect(root.glob('lib*/libnss_*')).toEqual(['lib64/libnss_systemd.so.2']);
  expect(architectureOf(root)).toBe('x86-64');
  expect(architectureOf(await viewOf({ 'bin/sh': elfHeader(183) }))).toBe('arm64');
});

it.each<[string, Files, string, readonly string[]]>([
  ['Debian with both', debian, '6.12.1', []],
  ['Debian without CRIU', { ...debian, 'usr/sbin/criu': undefined }, '6.12.1', ['criu']],
  ['EL9', rocky9, '5.14.0-570.el9.x86_64', ['perl', 'criu']],
  ['EL8, whose kernel cannot run jobs', rocky8, '4.18.0-553.el8_10.x86_64', ['perl']],
  ['EL9 with Perl', { ...rocky9, ...perlIn('usr/lib64/perl5') }, '5.14.0', ['criu']],
  [
    'EL9 with a part of Perl',
    { ...rocky9, ...perlIn('usr/lib64/perl5'), 'usr/lib64/perl5/POSIX.pm': undefined },
    '5.14.0',
    ['perl', 'criu'],
  ],
  ['a root that has a runtime', { ...rocky9, ...runtime }, '5.14.0', []],
  [
    'a root whose runtime has only Node.js',
    { ...rocky9, 'usr/lib/farm/runtime/bin/node': '' },
    '5.14.0',
    ['perl', 'criu'],
  ],
  ['a container that can still get an init', { 'usr/bin/dnf': '' }, '6.12.1', ['perl', 'criu']],
  ['a busybox root, which starts no agent', { 'sbin/init': '' }, '6.12.1', []],
])('the runtime for %s', async (_, files, release, programs) => {
  expect(wantedPrograms(await viewOf(files), release)).toEqual(programs);
});

it('the kernel decides what migrates', () => {
  const releases = ['5.9.1', '5.13.19', '5.14.0-70.el9', '6.6.99', '6.7.0', '6.12.0-55.el10', '7.0.1'];
  expect(releases.map(migrationOn).join()).toBe('none,none,self-contained,self-contained,all,all,all');
});

it('Slurm is found by its programs', async () => {
  const files = { ...rocky9, ...slurmIn('usr/lib64/slurm', '24.05.8') };
  const paths = { loader: 'usr/lib64/ld-linux-x86-64.so.2', libraries: 'usr/lib64', plugins: 'usr/lib64/slurm' };
  expect(slurmOf(await viewOf(files))).toEqual({ release: 24.05, hasController: true, ...paths });
  expect(slurmOf(await viewOf({ ...files, 'usr/sbin/slurmctld': undefined }))?.hasController).toBe(false);
  expect(slurmOf(await viewOf({ ...files, 'usr/sbin/munged': undefined }))).toBeUndefined();
});

it('nodes get the kernel arguments that their image needs, and no others', async () => {
  const withoutPsi = new Map([['PSI_DEFAULT_DISABLED', 'y']]);
  expect(neededKernelArgs(await viewOf(debian), '6.12.1', new Map([['PSI', 'y']]))).toBeUndefined();
  expect(neededKernelArgs(await viewOf(rocky9), '5.14.0', withoutPsi)).toEqual({ nfs: ['psi=1'], ram: ['psi=1'] });
  expect(neededKernelArgs(await viewOf(rocky8), '4.18.0', undefined)).toEqual({ nfs: ['selinux=0'], ram: [] });
  const permissive = await viewOf({ ...rocky8, 'etc/selinux/config': '#SELINUX=enforcing\nSELINUX=permissive\n' });
  expect(neededKernelArgs(permissive, '6.12.1', undefined)?.nfs).toEqual(['systemd.unified_cgroup_hierarchy=1']);
});
