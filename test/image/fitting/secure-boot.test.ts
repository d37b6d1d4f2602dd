// Which shim and GRUB an image gets.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { useOwnLoaders } from '../../../src/image/fitting/secure-boot.ts';
import { certificateOf, type Files, signedBy, viewOf, writeRoot } from '../../support/viewed-root.ts';

const copied = { 'grubx64.efi': signedBy('Debian CA', 'efinet tftp'), 'shimx64.efi': certificateOf('Debian CA') };
const [shim, grub] = [certificateOf('Rocky CA'), signedBy('Rocky CA', 'efinet tftp')];
const rocky = { 'boot/efi/EFI/rocky/shimx64.efi': shim, 'boot/efi/EFI/rocky/grubx64.efi': grub };

async function loadersFor(root: Files, kernel: Buffer): Promise<object> {
  const { directory } = await writeRoot(copied);
  useOwnLoaders(await viewOf(root), directory, kernel);
  return Object.fromEntries(readdirSync(directory).map((name) => [name, readFileSync(join(directory, name))]));
}

it("the root's own are used if only they trust its kernel", async () => {
  expect(await loadersFor(rocky, signedBy('Rocky CA'))).toEqual({ 'grubx64.efi': grub, 'shimx64.efi': shim });
});

it("SUSE's shim finds GRUB under its own name", async () => {
  const root = { 'usr/share/efi/x86_64/shim.efi': shim, 'usr/share/grub2/x86_64-efi/grub.efi': grub };
  expect(await loadersFor(root, signedBy('Rocky CA'))).toMatchObject({ 'grub.efi': grub, 'shimx64.efi': shim });
});

it.each<[string, Files, Buffer]>([
  ['a borrowed kernel', rocky, signedBy('Debian CA')],
  ['an unsigned kernel', rocky, Buffer.from('MZ')],
  [
    'an older shim of the same vendor',
    { ...rocky, 'usr/lib/shim/shimx64.efi.signed': `old ${copied['shimx64.efi']}` },
    signedBy('Debian CA'),
  ],
  [
    'a GRUB without network',
    { ...rocky, 'boot/efi/EFI/rocky/grubx64.efi': signedBy('Rocky CA') },
    signedBy('Rocky CA'),
  ],
  ['an unsigned GRUB', { ...rocky, 'boot/efi/EFI/rocky/grubx64.efi': 'efinet tftp' }, signedBy('Rocky CA')],
])('the copied ones stay with %s', async (_, root, kernel) => {
  expect(await loadersFor(root, kernel)).toEqual(copied);
});
