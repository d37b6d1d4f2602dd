// Tests which of an image's initramfs files have the firmware that a recipe adds with nic_firmware.
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { commonInitramfsFile } from '../../../src/image/boot/common-initramfs.ts';
import { buildInitramfs, extractAddedFirmware } from '../../../src/image/boot/initramfs.ts';
import { unpackInitramfs } from '../../../src/image/boot/initramfs-compression.ts';
import { splitInitramfs } from '../../../src/image/boot/initramfs-parts.ts';
import { cpioFile, decodeCpio } from '../../../src/image/formats/cpio.ts';

const busybox = ['/bin/busybox', '/usr/bin/busybox'].find((path) => existsSync(path));
const { signal } = new AbortController();
const extraFirmware = new Map([
  ['small.fw', Buffer.from('small')],
  ['large.fw', Buffer.alloc(1 << 20)],
  ['unused.fw', Buffer.from('unused')],
]);

let top: string;
beforeEach(() => {
  top = mkdtempSync(join(tmpdir(), 'farm-common-'));
});
afterEach(() => rmSync(top, { recursive: true }));

async function build(rootFiles: Readonly<Record<string, string>> = {}): Promise<void> {
  const files = {
    'modules/bnx2.ko': 'firmware=small.fw\0',
    'modules/qed.ko': 'firmware=large.fw\0',
    'modules/qede.ko': '',
    'modules/modules.dep': 'bnx2.ko:\nqed.ko:\nqede.ko: qed.ko\n',
    'modules/modules.alias': 'alias pci:v1* bnx2\nalias pci:v2* qede\n',
    'modules/modules.builtin': '',
    ...rootFiles,
  };
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(top, path)), { recursive: true });
    writeFileSync(join(top, path), text);
  }
  const { bytes } = await buildInitramfs({
    moduleFile: (path) => join(top, 'modules', path),
    release: '6.12.1',
    config: new Map([['RD_GZIP', 'y']]),
    rootDirectory: top,
    firmwareDirectory: join(top, 'firmware'),
    extraFirmware,
    modules: 'all',
    busybox: busybox ?? '',
    workDirectory: join(top, 'work'),
    modulus: undefined,
    epoch: 0,
    onProgress: () => {},
    signal,
  });
  writeFileSync(join(top, 'initramfs'), bytes);
  await splitInitramfs(top, 0, signal);
}

function driversIn(archive: Buffer): string[] {
  return decodeCpio(archive).flatMap(({ path }) => (/\.(ko|fw)$/.test(path) ? basename(path) : []));
}

describe.skipIf(busybox === undefined)('added firmware', () => {
  test('that is large is only in the whole initramfs, and the common one lists its cards', async () => {
    await build();
    const whole = await unpackInitramfs(join(top, 'initramfs'));
    const common = await unpackInitramfs(join(top, commonInitramfsFile));
    expect(driversIn(whole)).toEqual(['large.fw', 'small.fw', 'bnx2.ko', 'qed.ko', 'qede.ko']);
    expect(driversIn(common)).toEqual(['small.fw', 'bnx2.ko']);
    expect(String(cpioFile(common, 'etc/farm/omitted-drivers'))).toBe('pci:v2* qede\n');
    expect(cpioFile(whole, 'etc/farm/omitted-drivers')).toBeUndefined();
  });

  test("yields to the root's own, which every first boot gets, and is found again for the next version", async () => {
    await build({ 'firmware/large.fw.xz': 'x'.repeat(1 << 20) });
    expect(existsSync(join(top, commonInitramfsFile))).toBe(false);
    expect(await extractAddedFirmware(join(top, 'initramfs'), signal)).toEqual(
      new Map([['small.fw', Buffer.from('small')]]),
    );
  });
});
