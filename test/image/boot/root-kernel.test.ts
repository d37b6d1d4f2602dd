// Tests finding the kernel and modules in each distribution's layout.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { buildInitramfs } from '../../../src/image/boot/initramfs.ts';
import { chooseKernel, isKernelPath, moduleFiles, releaseInKernel } from '../../../src/image/boot/root-kernel.ts';
import type { ManifestEntry } from '../../../src/image/formats/mtree.ts';
import { bootableKernel } from '../../support/bootable-root.ts';

type Entry = readonly [string, Pick<ManifestEntry, 'kind' | 'target'>];
const files = (...paths: readonly string[]) =>
  new Map(
    paths.map((each): Entry => {
      const [path = '', target] = each.split(' -> ');
      return [path, { kind: target === undefined ? 'file' : 'symlink', target }];
    }),
  );
const silent = (): undefined => undefined;

describe('the kernel of a root', () => {
  it.each<[string, string, string, readonly string[], string | undefined]>([
    [
      'Debian',
      'boot/vmlinuz-6.12.1+deb13-amd64',
      '6.12.1+deb13-amd64',
      ['vmlinuz -> boot/vmlinuz-6.12.1+deb13-amd64'],
      undefined,
    ],
    [
      'Rocky',
      'boot/vmlinuz-5.14.0-503.el9.x86_64',
      '5.14.0-503.el9.x86_64',
      ['boot/vmlinuz-0-rescue-1234', 'boot/.vmlinuz-5.14.0-503.el9.x86_64.hmac'],
      undefined,
    ],
    [
      'a container of Fedora',
      'usr/lib/modules/6.11.4-301.fc41.x86_64/vmlinuz',
      '6.11.4-301.fc41.x86_64',
      [],
      undefined,
    ],
    ['Fedora with systemd-boot', 'boot/0123abcd/6.11.4-301.fc41.x86_64/linux', '6.11.4-301.fc41.x86_64', [], undefined],
    [
      'openSUSE',
      'usr/lib/modules/6.4.0-150600.21-default/vmlinuz',
      '6.4.0-150600.21-default',
      [
        'boot/vmlinuz -> vmlinuz-6.4.0-150600.21-default',
        'boot/vmlinuz-6.4.0-150600.21-default -> ../usr/lib/modules/6.4.0-150600.21-default/vmlinuz',
      ],
      undefined,
    ],
    ['Alpine', 'boot/vmlinuz-lts', '6.6.58-0-lts', [], '6.6.58-0-lts'],
    ['Arch', 'boot/vmlinuz-linux', '6.11.5-arch1-1', ['usr/lib/modules/6.11.5-arch1-1/vmlinuz'], '6.11.5-arch1-1'],
  ])('of %s is %s', (_name, path, release, others, says) => {
    const root = files(path, ...others, `usr/lib/modules/${release}/modules.dep`);
    expect(chooseKernel(root, undefined, (each) => (each === path ? says : undefined))).toEqual({
      release,
      path,
      modules: `usr/lib/modules/${release}`,
    });
    expect(isKernelPath(path)).toBe(true);
  });

  it('is named as missing if the root has only its modules', () => {
    expect(() => chooseKernel(files('usr/lib/modules/6.1.0-9/modules.dep'), undefined, silent)).toThrow(
      'the root has the modules of 6.1.0-9, but no kernel in /boot',
    );
  });

  it('is the highest release that has modules', () => {
    const kernels = ['6.1.0-9', '6.1.0-10', '6.1.0-11'].map((release) => `boot/vmlinuz-${release}`);
    const root = files(...kernels, 'usr/lib/modules/6.1.0-9/modules.dep', 'lib/modules/6.1.0-10/modules.dep');
    expect(chooseKernel(root, undefined, silent)).toMatchObject({
      release: '6.1.0-10',
      modules: 'lib/modules/6.1.0-10',
    });
    expect(chooseKernel(root, '6.1.0-9', silent).release).toBe('6.1.0-9');
    expect(() => chooseKernel(root, '6.1.0-11', silent)).toThrow(
      'the root has no kernel 6.1.0-11 with modules in /lib/modules; these kernels have no modules: 6.1.0-11',
    );
  });
});

describe('a root on the disk', () => {
  let top: string;
  beforeEach(() => {
    top = mkdtempSync(join(tmpdir(), 'farm-kernel-'));
  });
  afterEach(() => rmSync(top, { recursive: true }));
  const write = (path: string, content: string | Buffer): void => {
    mkdirSync(dirname(join(top, path)), { recursive: true });
    writeFileSync(join(top, path), content);
  };

  it('has a kernel with an embedded release string', () => {
    const kernel = bootableKernel('6.6.58-0-lts (builder@host) #1-Alpine SMP');
    write('silent', kernel);
    kernel.writeUInt16LE(4096 - 0x200, 0x20e);
    write('kernel', kernel);
    write('short', 'no kernel');
    expect(['kernel', 'silent', 'short'].map((name) => releaseInKernel(join(top, name)))).toEqual([
      '6.6.58-0-lts',
      undefined,
      undefined,
    ]);
  });

  const busybox = ['/bin/busybox', '/usr/bin/busybox'].find((path) => existsSync(path));
  it.skipIf(busybox === undefined)(
    "supplies the initramfs modules, including symlinks to another kernel's",
    { timeout: 60_000 },
    async () => {
      const modules = 'usr/lib/modules/2';
      const links = {
        [`${modules}/weak-updates/nic.ko.gz`]: '/lib/modules/1/extra/nic.ko.gz',
        [`${modules}/weak-updates/gone.ko`]: '/lib/modules/0/extra/gone.ko',
        [`${modules}/weak-updates/own.ko`]: `../../../../../..${top}/server.ko`,
      };
      write('root/usr/lib/modules/1/extra/nic.ko.gz', gzipSync('driver of the card'));
      write('server.ko', 'a file of this server');
      write(`root/${modules}/kernel/a.ko`, 'another driver');
      const names = [...Object.keys(links), `${modules}/kernel/a.ko`].map((path) => path.slice(modules.length + 1));
      write(
        `root/${modules}/modules.dep`,
        names.map((path) => `${path}:${path.startsWith('kernel') ? ' weak-updates/gone.ko' : ''}\n`).join(''),
      );
      for (const table of ['builtin', 'softdep', 'alias']) write(`root/${modules}/modules.${table}`, '');
      mkdirSync(join(top, `root/${modules}/weak-updates`));
      for (const [path, target] of Object.entries(links)) symlinkSync(target, join(top, 'root', path));
      const tables = ['dep', 'builtin', 'softdep', 'alias'].map((table) => `${modules}/modules.${table}`);
      const entries = files(
        'lib -> usr/lib',
        'usr/lib/modules/1/extra/nic.ko.gz',
        `${modules}/kernel/a.ko`,
        ...tables,
        ...Object.entries(links).map((link) => link.join(' -> ')),
      );
      const { bytes, about } = await buildInitramfs({
        moduleFile: moduleFiles(entries, join(top, 'root'), modules),
        release: '2',
        config: new Map([['RD_ZSTD', 'y']]),
        rootDirectory: top,
        firmwareDirectory: join(top, 'none'),
        modules: 'all',
        busybox: busybox ?? '',
        workDirectory: join(top, 'work'),
        modulus: undefined,
        epoch: 0,
        onProgress: () => {},
        signal: AbortSignal.timeout(60_000),
      });
      expect(about.modules).toBe(2);
      const text = execFileSync('zstd', ['-dcq'], { input: bytes, maxBuffer: 1e8 }).toString('latin1');
      expect(text).toMatch(/lib\/modules\/2\/weak-updates\/nic\.ko\0+driver of the card/);
      expect(text).toContain('kernel/a.ko:\n');
      expect(text).not.toContain('a file of this server');
    },
  );
});

it('an updated EL8 root boots its update, although it still has its first kernel', () => {
  const releases = ['4.18.0-553.el8_10.x86_64', '4.18.0-553.92.1.el8_10.x86_64', '4.18.0-553.5.1.el8_10.x86_64'];
  const root = files(...releases.flatMap((each) => [`boot/vmlinuz-${each}`, `usr/lib/modules/${each}/modules.dep`]));
  expect(chooseKernel(root, undefined, silent).release).toBe('4.18.0-553.92.1.el8_10.x86_64');
});
