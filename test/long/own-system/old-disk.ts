// Makes a disk with Debian 11's signed shim and GRUB, whose SBAT generation is 4.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { hostMirror } from '../../../src/image/apt/host-mirror.ts';
import { distributions } from '../../../src/image/mirror.ts';

export const diskStarted = 'the system on the disk starts';

/** Returns the path of the disk, which is made in the new directory `work`. */
export function makeOldDisk(work: string): string {
  const run = (program: string, ...args: string[]) => execFileSync(program, args, { cwd: work, stdio: 'pipe' });
  mkdirSync(join(work, 'lists', 'partial'), { recursive: true });
  const mirror = hostMirror('debian');
  writeFileSync(join(work, 'old.list'), `deb [signed-by=${distributions.debian.keyring}] ${mirror} bullseye main\n`);
  const apt = [
    `Etc::SourceList=${work}/old.list`,
    'Etc::SourceParts=-',
    `State::Lists=${work}/lists`,
    'State::status=/dev/null',
    `Cache=${work}`,
  ].flatMap((setting) => ['-o', `Dir::${setting}`]);
  run('apt-get', ...apt, 'update');
  run('apt-get', ...apt, 'download', 'shim-signed', 'grub-efi-amd64-signed');
  for (const name of readdirSync(work)) if (name.endsWith('.deb')) run('dpkg-deb', '-x', name, '.');
  writeFileSync(join(work, 'grub.cfg'), `echo "${diskStarted}"\nsleep 600\n`);
  const disk = join(work, 'disk.img');
  run('mformat', '-i', disk, '-C', '-T', '65536', '::');
  run('mmd', '-i', disk, '::EFI', '::EFI/BOOT', '::EFI/debian');
  run('mcopy', '-i', disk, 'usr/lib/shim/shimx64.efi.signed', '::EFI/BOOT/BOOTX64.EFI');
  run('mcopy', '-i', disk, 'usr/lib/grub/x86_64-efi-signed/grubx64.efi.signed', '::EFI/BOOT/grubx64.efi');
  run('mcopy', '-i', disk, 'grub.cfg', '::EFI/debian/grub.cfg');
  return disk;
}
