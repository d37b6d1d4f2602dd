// A kit is written from one image, and supplies an import elsewhere.
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { importImage } from '../../../src/image/build/import.ts';
import type { Donor } from '../../../src/image/distros/donor.ts';
import { writeKit } from '../../../src/image/distros/kit.ts';
import { rootSource } from '../../../src/image/root/root-source.ts';
import { verifyVersion } from '../../../src/image/verify.ts';
import { makeBootableRoot } from '../../support/bootable-root.ts';
import { elfHeader, type Files, runtime, writeRoot } from '../../support/viewed-root.ts';

const { signal } = new AbortController();
const top = mkdtempSync(join(tmpdir(), 'farm-kit-'));
const kit = join(top, 'kit.tar.gz');
const node = new Map(['bin/node', 'node/ld.so', 'node/version'].map((path) => [path, Buffer.from('26.0.1')]));

async function donorOf(files: Files): Promise<Donor> {
  const { directory, view } = await writeRoot({ ...files, 'loaders/ipxe.efi': 'a loader' });
  return {
    loaders: join(directory, 'loaders'),
    loaderPackages: { ipxe: '1.21' },
    isOriginal: true,
    root: () => view,
    writeBusybox: async (path) => writeFileSync(path, readFileSync('/bin/busybox')),
  };
}

/** Imports a root with dnf into a farm without images. */
function imported(from: string | undefined, shell = elfHeader(62)) {
  const place = mkdtempSync(join(top, 'farm-'));
  makeBootableRoot(join(place, 'root'));
  for (const [name, content] of Object.entries({ dnf: '', criu: '', sh: shell }))
    writeFileSync(join(place, 'root/usr/bin', name), content);
  const imageDirectory = join(place, 'lab/images/own');
  mkdirSync(imageDirectory, { recursive: true });
  const options = { name: 'own', kernel: undefined, signingKey: undefined, onProgress: () => {}, signal };
  const done = importImage({ ...options, imageDirectory, source: rootSource(join(place, 'root')), kit: from });
  return { done, imageDirectory };
}

beforeAll(async () => {
  await writeKit(await donorOf(runtime), node, kit, signal);
});

it('an import takes from it the loaders, busybox and the programs that the root lacks', {
  timeout: 60_000,
}, async () => {
  const { directory, version, manifest } = await imported(kit).done;
  expect(readdirSync(join(directory, 'root/usr/lib/farm/runtime/bin'))).toEqual(['node', 'perl']);
  expect(readFileSync(join(directory, 'loaders/ipxe.efi'), 'utf8')).toBe('a loader');
  expect(manifest.nodejs).toBe('26.0.1');
  expect(manifest.bootPackages).toEqual({ ipxe: '1.21' });
  expect(verifyVersion(directory, version, manifest, () => {})).toEqual([]);
  expect(readdirSync(directory)).not.toContain('supplies');
});

it('no kit is written from an image without Perl', async () => {
  await expect(writeKit(await donorOf({}), node, join(top, 'none'), signal)).rejects.toMatchObject({
    code: 'image.kit',
  });
  expect(readdirSync(top).filter((name) => name.includes('none'))).toEqual([]);
});

function fileWith(content: Buffer | string): string {
  const path = join(mkdtempSync(join(top, 'file-')), 'kit');
  writeFileSync(path, content);
  return path;
}

function tarWith(index: string, link?: string): string {
  const directory = mkdtempSync(join(top, 'tar-'));
  writeFileSync(join(directory, 'kit.json'), index);
  if (link !== undefined) symlinkSync(link, join(directory, 'loaders'));
  return fileWith(execFileSync('tar', ['-C', directory, '-c', ...readdirSync(directory).sort()]));
}

it.each<[string, () => string, RegExp]>([
  ['a missing file', () => join(top, 'absent'), /ENOENT/],
  ['a directory', () => top, /EISDIR/],
  ['half a kit', () => fileWith(readFileSync(kit).subarray(0, 50_000)), /is not a kit/],
  ['the archive of a root', () => fileWith(execFileSync('tar', ['-C', '/', '-c', 'etc/passwd'])), /does not begin/],
  ['a later format', () => tarWith('{"format":2}'), /this version of farm cannot read/],
  ['an archive with a symlink', () => tarWith('{"format":1,"loaderPackages":{}}', top), /has links/],
])('%s is refused as a kit, and nothing is left', async (_, path, message) => {
  const { done, imageDirectory } = imported(path());
  await expect(done).rejects.toMatchObject({ code: 'image.kit', message: expect.stringMatching(message) });
  expect(readdirSync(imageDirectory)).toEqual([]);
});

it('without a kit or an image, the hint names the kit', async () => {
  await expect(imported(undefined).done).rejects.toMatchObject({ hint: expect.stringContaining('--kit FILE') });
});

it('a root for another architecture is refused', async () => {
  const refusal = { code: 'image.architecture', message: expect.stringContaining('for arm64') };
  await expect(imported(kit, elfHeader(183)).done).rejects.toMatchObject(refusal);
});
