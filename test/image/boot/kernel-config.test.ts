// Builds initramfs files for kernels that are configured differently.
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { buildInitramfs, extractBusybox } from '../../../src/image/boot/initramfs.ts';
import { joinInitramfs, readPartsIndex, splitInitramfs } from '../../../src/image/boot/initramfs-parts.ts';
import { kernelCompressions, parseKernelConfig, readKernelConfig } from '../../../src/image/boot/kernel-config.ts';
import { cpioFile, decodeCpio } from '../../../src/image/formats/cpio.ts';
import { smallBusybox } from './small-busybox.ts';

let top: string;
beforeEach(() => {
  top = mkdtempSync(join(tmpdir(), 'farm-kernel-config-'));
});
afterEach(() => rmSync(top, { recursive: true }));

function write(path: string, content: string | Buffer): void {
  mkdirSync(dirname(join(top, path)), { recursive: true });
  writeFileSync(join(top, path), content);
}

const el8 =
  'CONFIG_RD_GZIP=y\nCONFIG_RD_XZ=y\nCONFIG_SQUASHFS=m\nCONFIG_SQUASHFS_XZ=y\n# CONFIG_SQUASHFS_ZSTD is not set\n';

test.each([
  ['4.18.0-553.el8_10.x86_64', el8, ['xz', 'gzip'], ['xz']],
  ['6.1.0', el8, ['xz', 'gzip'], ['xz']],
  ['4.18.0', 'CONFIG_RD_ZSTD=y\nCONFIG_SQUASHFS_ZLIB=y\n', ['zstd'], ['gzip']],
  ['4.18.0-553.el8_10.x86_64', undefined, ['xz', 'gzip'], ['xz', 'gzip']],
  ['5.8.18', undefined, ['xz', 'gzip'], ['xz', 'gzip']],
  ['5.14.0-570.el9.x86_64', undefined, ['zstd', 'xz', 'gzip'], ['zstd', 'xz', 'gzip']],
])('Linux %s with the configuration %j unpacks %j and mounts %j', (release, text, initramfs, squashfs) => {
  const config = text === undefined ? undefined : parseKernelConfig(text);
  expect(kernelCompressions('initramfs', release, config)).toEqual(initramfs);
  expect(kernelCompressions('squashfs', release, config)).toEqual(squashfs);
});

test.each(['boot/config-1', 'usr/lib/modules/1/config', 'lib/modules/1/build/.config'])(
  'the configuration is found in /%s, but not that of another kernel',
  (path) => {
    write('boot/config-1', '');
    write(path, 'CONFIG_MODPROBE_PATH="/usr/sbin/modprobe"\n');
    const files = new Map(['boot/config-1', path].map((each) => [each, { kind: 'file' as const }]));
    expect(readKernelConfig(files, top, '1')).toEqual(new Map([['MODPROBE_PATH', '/usr/sbin/modprobe']]));
    expect(readKernelConfig(files, top, '2')).toBeUndefined();
  },
);

describe('an initramfs', () => {
  const signal = new AbortController().signal;
  const unpacked = (program: string, input: Buffer): Buffer =>
    execFileSync(program, ['-dc'], { input, maxBuffer: 1e8 });

  async function build(config: string): Promise<Buffer> {
    const modules = { 'a.ko.xz': 'xz', 'b.ko.zst': 'zstd', 'c.ko.gz': 'gzip', 'd.ko': 'cat' };
    for (const [name, program] of Object.entries(modules))
      write(`modules/kernel/${name}`, execFileSync(program, { input: `driver ${name[0]}` }));
    write(
      'modules/modules.dep',
      Object.keys(modules)
        .map((name) => `kernel/${name}:\n`)
        .join(''),
    );
    for (const table of ['builtin', 'alias']) write(`modules/modules.${table}`, '');
    const { bytes } = await buildInitramfs({
      moduleFile: (path) => join(top, 'modules', path),
      release: '1',
      config: parseKernelConfig(config),
      rootDirectory: top,
      firmwareDirectory: join(top, 'firmware'),
      modules: 'all',
      busybox: smallBusybox(top),
      workDirectory: join(top, 'work'),
      modulus: undefined,
      epoch: 0,
      onProgress: () => {},
      signal,
    });
    return bytes;
  }

  test.each([
    // The last two bytes are the stream flags, which name CRC32.
    ['xz', el8, 'fd377a585a000001'],
    ['gzip', 'CONFIG_RD_GZIP=y\n', '1f8b'],
  ])('and its parts are compressed with %s if the kernel needs that', async (program, config, magic) => {
    const whole = await build(config);
    write('initramfs', whole);
    await splitInitramfs(top, 0, signal);
    const index = readPartsIndex(top);
    if (index === undefined) throw new Error('there are no parts');
    const partial = joinInitramfs(top, index, ['b']);
    const driver = partial.subarray(index.base.bytes);
    for (const archive of [whole, partial, driver]) expect(archive.toString('hex', 0, magic.length / 2)).toBe(magic);
    expect(String(cpioFile(unpacked(program, driver), 'lib/modules/1/kernel/b.ko'))).toBe('driver b');
    await extractBusybox(join(top, 'initramfs'), join(top, 'busybox'), signal);
    expect(readFileSync(join(top, 'busybox')).equals(readFileSync(smallBusybox(top)))).toBe(true);
  });

  test('has plain modules, and modprobe wherever a kernel calls it', async () => {
    const archive = unpacked('gzip', await build('CONFIG_RD_GZIP=y\nCONFIG_MODPROBE_PATH="/opt/bin/modprobe"\n'));
    for (const name of 'abcd')
      expect(String(cpioFile(archive, `lib/modules/1/kernel/${name}.ko`))).toBe(`driver ${name}`);
    const modprobes = decodeCpio(archive).filter(({ path }) => path.endsWith('/modprobe'));
    expect(modprobes).toMatchObject(
      ['opt/bin', 'sbin', 'usr/sbin'].map((directory) => ({ path: `${directory}/modprobe`, target: '/bin/busybox' })),
    );
  });

  test('is refused for a kernel that can unpack none', async () => {
    await expect(build('CONFIG_RD_LZO=y\n')).rejects.toThrow('the kernel 1 cannot unpack an initramfs');
  });
});
