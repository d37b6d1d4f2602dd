// Hints for each package manager.
import { expect, it } from 'vitest';
import { findPackageManager, installWith } from '../../src/base/installed/packages.ts';

it.each([
  ['apt-get', 'apt-get install nfs-common nfs-kernel-server xz-utils restic'],
  ['dnf', 'dnf install nfs-utils xz restic'],
  ['zypper', 'zypper install nfs-client nfs-kernel-server xz restic'],
  ['pacman', 'install the equivalent of these Debian packages: nfs-common nfs-kernel-server xz-utils restic'],
])('a machine with %s gets its own command and names', (program, hint) => {
  const manager = findPackageManager((path) => path === `/usr/bin/${program}`);
  expect(installWith(manager, ['nfs-common', 'nfs-kernel-server', 'xz-utils', 'restic'])).toBe(hint);
});
