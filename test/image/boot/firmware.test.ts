// Tests that the firmware required by initramfs modules is copied from the root.
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { findFirmware } from '../../../src/image/boot/firmware.ts';
import { buildInitramfs, type InitramfsOptions } from '../../../src/image/boot/initramfs.ts';
import { unpackInitramfs } from '../../../src/image/boot/initramfs-compression.ts';
import { cpioFile } from '../../../src/image/formats/cpio.ts';
import { smallBusybox } from './small-busybox.ts';

let top: string;
beforeEach(() => {
  top = mkdtempSync(join(tmpdir(), 'farm-firmware-'));
});
afterEach(() => rmSync(top, { recursive: true }));

function write(path: string, content: string | Buffer): void {
  mkdirSync(dirname(join(top, path)), { recursive: true });
  writeFileSync(join(top, path), content);
}

/** Builds a fake module with these NUL-terminated firmware entries among other strings. */
function module(...firmware: string[]): Buffer {
  return Buffer.from(
    `\x7fELF\x01${firmware.map((name) => `firmware=${name}\0`).join('')}license=GPL\0 firmware=%s\0`,
    'latin1',
  );
}

describe('module firmware', () => {
  test.each<[string, string[], string[]]>([
    ['as it is named', ['bnx2/a.fw', 'bnx2/other.fw'], ['bnx2/a.fw']],
    ['packed, as the kernel reads it', ['packed-1.bin', 'packed-2.bin'], ['packed-1.bin.xz', 'packed-2.bin.zst']],
    ['by a pattern', ['bnx2/*.fw', 'p*.?in'], ['bnx2/a.fw', 'bnx2/b.fw', 'packed-1.bin.xz', 'packed-2.bin.zst']],
    ["from a vendor's update", ['ice.pkg'], ['6.12.1/ice.pkg', 'updates/ice.pkg']],
    ['by a pattern in its own directory only', ['b*.fw'], []],
    ['through a link within it', ['link.fw'], ['link.fw']],
    ['never from outside of the root', ['out.fw', 'gone.fw', '../secret'], []],
  ])('is included %s', (_what, names, paths) => {
    for (const path of ['bnx2/a.fw', 'bnx2/b.fw', 'packed-1.bin.xz', 'packed-2.bin.zst'])
      write(`lib/firmware/${path}`, path);
    for (const directory of ['updates', '6.12.1', 'other']) write(`lib/firmware/${directory}/ice.pkg`, '');
    write('lib/secret', "the server's own");
    for (const [name, target] of [
      ['link', 'bnx2/a.fw'],
      ['out', '../secret'],
      ['gone', 'nothing'],
    ] as const)
      symlinkSync(target, join(top, `lib/firmware/${name}.fw`));
    const { files } = findFirmware(new Map([['bnx2', module(...names)]]), join(top, 'lib/firmware'));
    expect([...files.keys()].sort()).toEqual(paths);
    if (paths.includes('link.fw')) expect(files.get('link.fw')?.toString()).toBe('bnx2/a.fw');
  });

  test('is ignored in a directory symlinked outside the root', () => {
    write('server/a.fw', 'x');
    mkdirSync(join(top, 'lib'));
    symlinkSync('../server', join(top, 'lib/firmware'));
    expect(findFirmware(new Map([['bnx2', module('a.fw')]]), join(top, 'lib/firmware')).files.size).toBe(0);
  });

  test('is reported missing if a module names some and no version exists', () => {
    write('lib/firmware/bnx2x/old.fw', 'x');
    const modules = new Map([
      ['qed', module('qed/values.bin')],
      ['bnx2x', module('bnx2x/new.fw', 'bnx2x/old.fw')],
      ['ice', module('intel/ice/ddp/ice.pkg')],
      ['e1000', module()],
      ['bnx2', module('bnx2/a.fw')],
    ]);
    expect(findFirmware(modules, join(top, 'lib/firmware')).lacking).toEqual(['bnx2', 'ice', 'qed']);
    expect(findFirmware(modules, join(top, 'nowhere')).lacking).toEqual(['bnx2', 'bnx2x', 'ice', 'qed']);
  });
});

function initramfsOptions(): InitramfsOptions {
  return {
    moduleFile: (path) => join(top, 'modules', path),
    release: '6.12.1',
    config: undefined,
    rootDirectory: top,
    firmwareDirectory: join(top, 'firmware'),
    modules: 'all',
    busybox: smallBusybox(top),
    workDirectory: join(top, 'work'),
    modulus: undefined,
    epoch: 0,
    onProgress: () => {},
    signal: new AbortController().signal,
  };
}

test.each([
  ['5.4.0-216-generic', false],
  ['5.10.0-32-amd64', true],
])('an initramfs for Linux %s can stream its root: %s', async (release, streamsRoot) => {
  write('modules/modules.builtin', 'kernel/nbd.ko\nkernel/squashfs.ko\nkernel/overlay.ko\n');
  for (const table of ['dep', 'softdep', 'alias']) write(`modules/modules.${table}`, '');
  expect((await buildInitramfs({ ...initramfsOptions(), release })).about.streamsRoot).toBe(streamsRoot);
});

test('an initramfs has module firmware in /lib/firmware, and lists modules whose firmware is missing', async () => {
  write('modules/kernel/bnx2.ko', module('bnx2/a.fw'));
  write('modules/kernel/bna.ko', module('ctfw.bin'));
  write('modules/modules.dep', 'kernel/bnx2.ko:\nkernel/bna.ko:\n');
  for (const table of ['builtin', 'softdep', 'alias']) write(`modules/modules.${table}`, '');
  write('firmware/bnx2/a.fw', 'what the card runs');
  const { bytes, about } = await buildInitramfs(initramfsOptions());
  expect(about).toMatchObject({ modules: 2, choice: 'all', lacksFirmware: ['bna'] });
  expect(execFileSync('zstd', ['-dcq'], { input: bytes, maxBuffer: 1e8 }).toString('latin1')).toMatch(
    /lib\/firmware\/bnx2\/a\.fw\0+what the card runs/,
  );
});

test("an initramfs has the wired drivers in staging with their helpers, and the root's modprobe.d for them", async () => {
  const staging = ['qlge', 'wifi', 'library'].map((name) => `kernel/drivers/staging/${name}.ko`);
  for (const path of [...staging, 'kernel/helper.ko']) write(`modules/${path}`, 'alloc_etherdev_mqs\0');
  write('modules/kernel/cfg80211.ko', '');
  const tables = {
    dep: `${staging[0]}:\n${staging[1]}: kernel/cfg80211.ko\n${staging[2]}:\nkernel/helper.ko:\nkernel/cfg80211.ko:\n`,
    alias: 'alias pci:v1* qlge\nalias usb:v1* wifi\n',
    weakdep: 'weakdep qlge helper\n',
    builtin: 'kernel/af_packet.ko\n',
  };
  for (const [name, text] of Object.entries(tables)) write(`modules/modules.${name}`, text);
  write('usr/lib/modprobe.d/a.conf', 'options qlge hidden=1\n');
  write('usr/lib/modprobe.d/b.conf', 'blacklist helper\nblacklist wifi\n');
  write('etc/modprobe.d/a.conf', 'options qlge debug=1\nalias pci:v2* qlge\ninstall qlge /opt/load\n');
  write('initramfs', (await buildInitramfs({ ...initramfsOptions(), modules: ['ethernet'] })).bytes);
  const archive = await unpackInitramfs(join(top, 'initramfs'));
  const text = (path: string): string => String(cpioFile(archive, path));
  expect(text('lib/modules/6.12.1/modules.dep')).toBe(`${staging[0]}:\nkernel/helper.ko:\n`);
  expect(text('etc/modprobe.d/image.conf')).toBe('options qlge debug=1\nblacklist helper\n');
  expect(text('lib/modules/6.12.1/modules.alias')).toBe('alias pci:v1* qlge\nalias pci:v2* qlge\n');
});

test.each([1, 5, 9, 13])('microcode is uncompressed, first and aligned, with %i bytes for AMD', async (size) => {
  for (const table of ['dep', 'builtin', 'softdep', 'alias']) write(`modules/modules.${table}`, '');
  write('firmware/amd-ucode/microcode_amd_fam17h.bin', 'a'.repeat(size));
  write('firmware/amd-ucode/microcode_amd_fam17h.bin.asc', 'signature');
  write('firmware/intel-ucode/06-3c-03.initramfs', '<haswell>');
  for (const name of ['06-97-02', '06-97-05']) write(`firmware/intel-ucode/${name}`, '<alder lake>');
  const { bytes } = await buildInitramfs(initramfsOptions());
  expect(String(cpioFile(bytes, 'kernel/x86/microcode/AuthenticAMD.bin'))).toBe('a'.repeat(size));
  expect(String(cpioFile(bytes, 'kernel/x86/microcode/GenuineIntel.bin'))).toBe('<haswell><alder lake>');
  expect(bytes.indexOf('<haswell>') % 16).toBe(0);
  write('initramfs', bytes);
  expect(String(cpioFile(await unpackInitramfs(join(top, 'initramfs')), 'init'))).toMatch(/^#!/);
});
