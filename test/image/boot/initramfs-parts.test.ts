// Splits an initramfs and joins the parts for a node, as the server does.
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { readPartsIndex, splitInitramfs } from '../../../src/image/boot/initramfs-parts.ts';
import { afterCpio, type CpioEntry, decodeCpio, encodeCpio } from '../../../src/image/formats/cpio.ts';
import { ImageParts } from '../../../src/image-store/image-parts.ts';

const top = mkdtempSync(join(tmpdir(), 'farm-parts-'));
const version = 'debian-13/0123456789ab';
const parts = new ImageParts(top);
const file = (path: string, text = path): CpioEntry => ({ path, mode: 0o644, kind: 'file', data: Buffer.from(text) });
const microcode = encodeCpio([file('microcode')]);
const dependencies =
  'nfs.ko: sunrpc.ko\nsunrpc.ko:\nusbhid.ko: hid.ko\nhid.ko:\ne1000.ko:\nr8169.ko: lib-phy.ko\nlib-phy.ko:\n8390.ko:\n';

beforeAll(async () => {
  const archive = encodeCpio([
    ...['etc', 'lib', 'lib/firmware', 'lib/modules'].map(
      (path): CpioEntry => ({ path, mode: 0o755, kind: 'directory' }),
    ),
    ...['nfs', 'sunrpc', 'usbhid', 'hid', 'e1000', 'lib-phy', '8390'].map((name) => file(`lib/modules/${name}.ko`)),
    file('lib/modules/r8169.ko', 'firmware=rtl.fw\0'),
    file('lib/firmware/rtl.fw'),
    file('lib/modules/modules.dep', dependencies),
    file('init'),
  ]);
  const directory = join(top, 'images', version);
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, 'initramfs'), Buffer.concat([microcode, execFileSync('zstd', { input: archive })]));
  await splitInitramfs(directory, 0, new AbortController().signal);
});
afterAll(() => rmSync(top, { recursive: true }));

/** Lists the files of all archives in a partial initramfs. */
function filesIn(name: string): string[] {
  const bytes = parts.partialInitramfs(version, name) ?? Buffer.alloc(0);
  expect(bytes.subarray(0, microcode.length)).toEqual(microcode);
  const paths: string[] = [];
  for (
    let rest: Buffer = execFileSync('zstd', ['-d'], { input: afterCpio(bytes) });
    rest.length > 0;
    rest = afterCpio(rest)
  )
    paths.push(...decodeCpio(rest).flatMap(({ kind, path }) => (kind === 'file' ? [path.replace(/.*\//, '')] : [])));
  return paths;
}

const base = ['partial', 'init', 'hid.ko', 'modules.dep', 'nfs.ko', 'sunrpc.ko', 'usbhid.ko'];

test.each([
  [[], 'initramfs-', []],
  [['sunrpc', 'e1000', 'nfs'], 'initramfs-e1000', ['e1000.ko']],
  [['lib_phy', 'r8169', '8390'], 'initramfs-8390-r8169', ['8390.ko', 'rtl.fw', 'r8169.ko', 'lib-phy.ko']],
])('a node with the modules %j gets %s', (modules, name, drivers) => {
  expect(parts.partialName(version, modules)).toBe(name);
  expect(filesIn(name)).toEqual([...base, ...drivers]);
});

test('a module that the image lacks, or an image without parts, needs the whole initramfs', () => {
  expect(parts.partialName(version, ['e1000', 'constructor'])).toBeUndefined();
  expect(parts.partialName('debian-13/ba9876543210', ['e1000'])).toBeUndefined();
});

test.each(['initramfs-r8169-e1000', 'initramfs-e1000-e1000', 'initramfs--', 'initramfs-nfs', 'initramfs-x'])(
  '%s, which no menu names, does not exist',
  (name) => expect(parts.partialInitramfs(version, name)).toBeUndefined(),
);

test.each(['initramfs.json', 'initramfs.parts'])('with a truncated %s, nodes get the whole initramfs', (name) => {
  const damaged = `${name}/0123456789ab` as const;
  const directory = join(top, 'images', damaged);
  cpSync(join(top, 'images', version), directory, { recursive: true });
  truncateSync(join(directory, name), 20);
  expect(parts.partialName(damaged, ['e1000'])).toBeUndefined();
  expect(() => readPartsIndex(directory)).toThrow(`${name} is damaged`);
});
