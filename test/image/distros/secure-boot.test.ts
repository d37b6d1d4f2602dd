// Which shim and GRUB an image gets.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { revokedLoaders, shimAuthorities, useOwnLoaders } from '../../../src/image/distros/secure-boot.ts';
import { certificateOf, type Files, signedBy, viewOf, withSections, writeRoot } from '../../support/viewed-root.ts';

const copied = { 'grubx64.efi': signedBy('Debian CA', 'efinet tftp'), 'shimx64.efi': certificateOf('Debian CA') };
const shim = certificateOf('Rocky CA');
const grub = signedBy('Rocky CA', 'efinet tftp');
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

it.each([
  ['Microsoft Corporation UEFI CA 2011', ['2011']],
  ['Microsoft UEFI CA 2023', ['2023']],
  ['Windows UEFI CA 2023', []],
])('a shim that is signed by %s has the CAs %j, whatever names it has outside its signature', async (name, years) => {
  const file = signedBy(name, String(certificateOf('Microsoft UEFI CA 2023')));
  expect(shimAuthorities((await writeRoot({ 'shimx64.efi': file })).directory)).toEqual(years);
});

const sbat = (lines: string): string =>
  `sbat,1,SBAT Version,sbat,1,url\n${lines.replaceAll(' ', ',vendor\n')},vendor\n\0`;

/** `level` has the lines of the SBAT level that the shim sets, with spaces between them. */
function loadersOf(
  shimLines: string,
  grubLines: string,
  level = 'grub,2',
): Record<'shimx64.efi' | 'grubx64.efi', Buffer> {
  const levels = `\0\0\0\0\x08\0\0\0\x30\0\0\0sbat,1,2024010900\n${level.replaceAll(' ', '\n')}\n\0sbat,1,2099010100\ngrub,99\n\0`;
  return {
    'shimx64.efi': withSections({ '/26': levels, '.sbat': sbat(shimLines) }, signedBy('Rocky CA')),
    'grubx64.efi': withSections({ '.sbat': sbat(grubLines) }, grub),
  };
}

it.each<[string, Files, Files, readonly string[]]>([
  ['current loaders', loadersOf('shim,4', 'grub,5'), {}, []],
  ["Rocky 8's GRUB", loadersOf('shim,4', 'grub,3 grub.rh,2'), {}, ['GRUB 3 of 5']],
  ['an old shim', loadersOf('shim,3', 'grub,7'), {}, ['shim 3 of 4']],
  ['loaders from before SBAT', copied, {}, ['shim 0 of 4', 'GRUB 0 of 5']],
  [
    "another image's later shim",
    loadersOf('shim,4', 'grub,5'),
    loadersOf('shim,4', 'grub,7', 'grub,7'),
    ['GRUB 5 of 7'],
  ],
  [
    "the shim's limit for a vendor",
    loadersOf('shim,4', 'grub,5 grub.rh,1', 'grub.rh,2 grub.other,9'),
    {},
    ['GRUB 1 of 2'],
  ],
])('with %s, these are revoked: %#', async (_, own, other, expected) => {
  const found = revokedLoaders((await writeRoot(own)).directory, [(await writeRoot(other)).directory]);
  expect(found.map(({ loader, generation, needed }) => `${loader} ${generation} of ${needed}`)).toEqual(expected);
});

it.each([
  ['shim,4', 'grub,5', true],
  ['shim,4', 'grub,3', false],
  ['shim,3', 'grub,5', false],
])('a root with %s and %s replaces shim,4 and grub,3: %s', async (shimLines, grubLines, isReplaced) => {
  const { directory } = await writeRoot(loadersOf('shim,4', 'grub,3'));
  const files = Object.entries(loadersOf(shimLines, grubLines)).map(([name, file]) => [
    `boot/efi/EFI/rocky/${name}`,
    file,
  ]);
  expect(useOwnLoaders(await viewOf(Object.fromEntries(files)), directory, signedBy('Rocky CA'))).toBe(isReplaced);
});
