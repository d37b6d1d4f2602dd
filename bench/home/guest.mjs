// Starts a QEMU guest on the image's kernel, connected to this network namespace.
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { top } from '../../scripts/ready.mjs';
import { bundle } from '../support/bundle.mjs';
import { guestRoot } from './guest-root.mjs';

export const tap = 'tap0';
const ip = (line) => execFileSync('ip', line.split(' '));

/** Creates the guest's link, with these addresses on the host's side. */
export function addTap(addresses) {
  ip(`tuntap add ${tap} mode tap`);
  for (const nic of ['lo', tap]) ip(`link set ${nic} up`);
  for (const address of addresses) ip(`address add ${address}/16 dev ${tap}`);
}

/** `Guest` has only read-only drives, so a wrapper of QEMU in PATH adds a writable one. */
function addDisk(directory) {
  const qemu = join(directory, 'qemu-system-x86_64');
  const wrapper = /* sh */ 'exec /usr/bin/qemu-system-x86_64 "$@" -drive "if=virtio,format=raw,file=$0.disk"';
  writeFileSync(qemu, `#!/bin/sh\n${wrapper}\n`, { mode: 0o755 });
  execFileSync('truncate', ['--size=4G', `${qemu}.disk`]);
  process.env['PATH'] = `${directory}:${process.env['PATH']}`;
}

/**
 * The guest gets the contents of `directory`/files at /, and an empty disk as /dev/vdc. With `imageName`, it runs on
 * that image's root instead of the one of guest-root.mjs.
 * @param {string} [imageName]
 */
export async function startGuest(directory, images, address, imageName) {
  const image = join(images, imageName ?? 'debian-13', 'current');
  const files = join(directory, 'files');
  const archive = `${files}.tar`;
  mkdirSync(files, { recursive: true });
  execFileSync('tar', [
    '-cf',
    archive,
    '--exclude=kernel/drivers',
    '--exclude=kernel/sound',
    '-C',
    files,
    '.',
    '-C',
    join(image, 'root'),
    'usr/lib/modules',
  ]);
  addDisk(directory);
  const program = await bundle('../test/support/guest');
  copyFileSync(join(top, 'test/support/guest-init.sh'), join(dirname(program), 'guest-init.sh'));
  const { Guest } = /** @type {typeof import('../../test/support/guest.ts')} */ (await import(program));
  ip(`netns attach bench ${process.pid}`);
  return Guest.start({
    image,
    root: imageName === undefined ? guestRoot() : join(image, 'root.squashfs'),
    files: archive,
    space: 'bench',
    tap,
    mac: '52:54:00:00:01:01',
    address: `${address}/16`,
    memoryMiB: 2048,
    scratch: directory,
  });
}
