// Creates the smallest root that can be imported and entered: a static busybox, a kernel header and one module.
import { chmodSync, copyFileSync, linkSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { moduleClasses } from '../../src/image/formats/modules.ts';
import { bootableKernel } from './bootable-root.ts';

const release = '6.1.0-1';

/** `root` must not exist yet. */
export function makeTinyRoot(root: string): void {
  const modules = join(root, 'usr/lib/modules', release);
  for (const path of [
    'bin',
    'boot',
    'dev',
    'etc',
    'proc',
    'run',
    'sys',
    'tmp',
    'usr/sbin',
    'home',
    'var/lib/apt/lists',
  ])
    mkdirSync(join(root, path), { recursive: true });
  mkdirSync(join(modules, 'kernel/fs'), { recursive: true });
  copyFileSync('/bin/busybox', join(root, 'bin/busybox'));
  chmodSync(join(root, 'bin/busybox'), 0o4755);
  for (const applet of [
    'sh',
    'cat',
    'chmod',
    'dd',
    'hostname',
    'id',
    'ls',
    'mkdir',
    'rm',
    'sleep',
    'stat',
    'touch',
    'ps',
    'echo',
  ])
    symlinkSync('busybox', join(root, 'bin', applet));
  symlinkSync('usr/lib', join(root, 'lib'));
  writeFileSync(join(root, 'etc/os-release'), 'ID=tiny\n');
  writeFileSync(join(root, 'etc/one'), 'linked\n');
  linkSync(join(root, 'etc/one'), join(root, 'etc/two'));
  writeFileSync(join(root, 'boot', `vmlinuz-${release}`), bootableKernel(release));
  writeFileSync(join(modules, 'kernel/fs/nfs.ko'), 'a module');
  writeFileSync(join(modules, 'modules.dep'), 'kernel/fs/nfs.ko:\n');
  const builtIn = Object.values(moduleClasses).flatMap((each) => [...each.required]);
  writeFileSync(join(modules, 'modules.builtin'), builtIn.map((name) => `kernel/${name}.ko\n`).join(''));
  for (const table of ['modules.softdep', 'modules.alias']) writeFileSync(join(modules, table), '');
}
