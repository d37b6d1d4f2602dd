// Tests which file each kind of client loads next, and the kernel command line.
import { describe, expect, it, test } from 'vitest';
import { type Ipv4, mac } from '../../src/base/addresses.ts';
import { type BootAction, type BootPlan, kernelCommandLine, type LoaderChoice, nextBoot } from '../../src/boot/plan.ts';
import type { BootClient } from '../../src/protocols/dhcp/pxe.ts';

const plan: BootPlan = {
  node: 'n1',
  mac: mac('52:54:00:12:34:56'),
  address: '10.11.0.10' as Ipv4,
  server: '10.11.0.1' as Ipv4,
  httpPort: 80,
  image: { name: 'debian-13', version: '0123456789ab' },
  kernelArgs: ['quiet', 'console=ttyS1'],
  root: { kind: 'nfs' },
  loader: 'auto',
  action: 'default',
};

function client(values: Partial<BootClient>): BootClient {
  return {
    firmware: 'bios',
    loader: 'rom',
    http: false,
    pxe: true,
    bootp: false,
    architectures: [0],
    features: new Set(),
    ...values,
  };
}

const efi: Partial<BootClient> = { firmware: 'efi-x64', architectures: [7] };
const uefiHttp: Partial<BootClient> = { firmware: 'efi-x64', architectures: [16], http: true, pxe: false };
const ipxe: Partial<BootClient> = { loader: 'ipxe', features: new Set(['http', 'tftp', 'bzimage', 'menu']) };
const virtualBox: Partial<BootClient> = { loader: 'ipxe', features: new Set(['http', 'tftp', 'pxe', 'menu']) };
const gpxe: Partial<BootClient> = { ...ipxe, gpxe: true };
const etherboot: Partial<BootClient> = { loader: 'etherboot', pxe: false };
const bootpRom: Partial<BootClient> = { loader: 'none', pxe: false, bootp: true, architectures: [] };

/**
 * Returns `tftp loaders/x` or `http loaders/x` for a loader, the path or URL of any other file, or `- reason` if there
 * is none.
 */
function next(values: Partial<BootClient>, change: Partial<BootPlan> = {}): string {
  const file = nextBoot(client(values), { ...plan, ...change });
  if (file.kind === 'nothing') return `- ${file.reason}`;
  const place = 'images/debian-13/0123456789ab/';
  return file.kind === 'tftp'
    ? `tftp ${file.file.replace(place, '')}`
    : file.url.replace('http://10.11.0.1/', 'http ').replace(place, '');
}

describe('the loader that a ROM gets', () => {
  const choices: readonly LoaderChoice[] = ['auto', 'ipxe', 'ipxe-snp', 'pxelinux', 'grub', 'shim', 'nbi'];
  test.each<[string, Partial<BootClient>, readonly string[]]>([
    [
      'BIOS',
      {},
      ['undionly.kpxe', 'ipxe.pxe', 'undionly.kpxe', 'pxelinux.0', 'undionly.kpxe', 'undionly.kpxe', 'undionly.kpxe'],
    ],
    [
      'UEFI',
      efi,
      ['snponly.efi', 'ipxe.efi', 'snponly.efi', 'snponly.efi', 'grubx64.efi', 'shimx64.efi', 'snponly.efi'],
    ],
    [
      'UEFI by HTTP',
      uefiHttp,
      ['snponly.efi', 'ipxe.efi', 'snponly.efi', 'snponly.efi', 'grubx64.efi', 'shimx64.efi', 'snponly.efi'],
    ],
  ])('of %s follows the setting, or is automatic if the firmware does not support it', (_, values, expected) => {
    const by = values.http === true ? 'http' : 'tftp';
    expect(choices.map((loader) => next(values, { loader }))).toEqual(expected.map((name) => `${by} loaders/${name}`));
  });

  test.each<[string, Partial<BootClient>, readonly string[]]>([
    ['BIOS', {}, ['undionly.kpxe', 'ipxe.pxe', 'pxelinux.0', 'undionly.kpxe']],
    ['UEFI', efi, ['snponly.efi', 'shimx64.efi', 'ipxe.efi', 'snponly.efi']],
  ])('of %s changes after each boot that stalled in a loader', (_, values, expected) => {
    expect([0, 1, 2, 3].map((failedBoots) => next(values, { failedBoots, autoShim: true }))).toEqual(
      expected.map((name) => `tftp loaders/${name}`),
    );
  });

  it('stays if explicitly chosen, however often it fails', () => {
    expect(next(efi, { loader: 'ipxe', failedBoots: 5 })).toBe('tftp loaders/ipxe.efi');
  });

  it('starts the disk of a BIOS, but not that of UEFI', () => {
    expect(next({}, { action: 'local' })).toBe('tftp loaders/undionly.kpxe');
    expect(nextBoot(client(efi), { ...plan, action: 'local' }).kind).toBe('nothing');
  });

  test.each<BootAction>(['memtest', 'shell', 'reinstall'])(
    'is the same for action %s, which the menu handles',
    (action) => {
      expect([next({}, { action }), next(efi, { action })]).toEqual([
        'tftp loaders/undionly.kpxe',
        'tftp loaders/snponly.efi',
      ]);
    },
  );
});

test.each<[Partial<BootClient>, string[], string[]]>([
  [{}, ['undionly.kpxe', 'ipxe.pxe'], ['pxelinux.0', 'pxelinux.0', 'pxelinux.0']],
  [{}, ['ldlinux.c32'], ['undionly.kpxe', 'ipxe.pxe', 'undionly.kpxe']],
  [efi, ['grubx64.efi'], ['snponly.efi', 'ipxe.efi', 'snponly.efi']],
])('`auto` gives %j no loader that needs %j, which the image lacks', (values, missingLoaders, names) => {
  const files = [0, 1, 2].map((failedBoots) => nextBoot(client(values), { ...plan, missingLoaders, failedBoots }));
  expect(files).toMatchObject(names.map((name) => ({ file: `images/debian-13/0123456789ab/loaders/${name}` })));
});

describe('what a loader gets', () => {
  test.each<[string, Partial<BootClient>, Partial<BootPlan>, string]>([
    ['an iPXE its script by HTTP', ipxe, {}, 'http boot/n1.ipxe'],
    ['an iPXE its script from another port', ipxe, { httpPort: 8080 }, 'http://10.11.0.1:8080/boot/n1.ipxe'],
    [
      'an iPXE without HTTP its script by TFTP',
      { loader: 'ipxe', features: new Set(['tftp', 'bzimage']) },
      {},
      'tftp boot/n1.ipxe',
    ],
    ['an iPXE that says nothing of itself its script', { loader: 'ipxe' }, {}, 'tftp boot/n1.ipxe'],
    ["VirtualBox's iPXE, which starts no kernel, one that does", virtualBox, {}, 'tftp loaders/ipxe.pxe'],
    ['a gPXE, which runs no script of ours, an iPXE', gpxe, {}, 'tftp loaders/ipxe.pxe'],
    ["VirtualBox's iPXE the PXELINUX that was chosen", virtualBox, { loader: 'pxelinux' }, 'tftp loaders/pxelinux.0'],
    ['an iPXE on UEFI its script, where none says `bzimage`', { ...virtualBox, ...efi }, {}, 'http boot/n1.ipxe'],
    [
      'an iPXE that says PXEClient too its script, never its own binary again',
      { ...ipxe, pxe: true },
      { loader: 'ipxe' },
      'http boot/n1.ipxe',
    ],
    ['an iPXE the GRUB that was chosen', { ...ipxe, ...efi }, { loader: 'grub' }, 'tftp loaders/grubx64.efi'],
    ['an iPXE the PXELINUX that was chosen', ipxe, { loader: 'pxelinux' }, 'tftp loaders/pxelinux.0'],
    ['an iPXE its script where the chosen loader is of other firmware', ipxe, { loader: 'grub' }, 'http boot/n1.ipxe'],
    [
      'an iPXE that knows net boot images one if that is chosen',
      { loader: 'ipxe', features: new Set(['http', 'nbi']) },
      { loader: 'nbi' },
      'tftp boot/n1.nbi',
    ],
    [
      'an iPXE its script for what no net boot image does',
      { loader: 'ipxe', features: new Set(['http', 'nbi', 'bzimage']) },
      { loader: 'nbi', action: 'local' },
      'http boot/n1.ipxe',
    ],
    ['an iPXE that knows none its script', ipxe, { loader: 'nbi' }, 'http boot/n1.ipxe'],
    ['an Etherboot a net boot image', etherboot, {}, 'tftp boot/n1.nbi'],
    ['an Etherboot a net boot image, whatever the loader', etherboot, { loader: 'grub' }, 'tftp boot/n1.nbi'],
    ['an Etherboot memtest as one', etherboot, { action: 'memtest' }, 'tftp boot/n1.nbi'],
    [
      'an Etherboot nothing if it is to boot from its disk',
      etherboot,
      { action: 'local' },
      '- the node is set to boot from its own disk',
    ],
    ['a BOOTP ROM a net boot image', bootpRom, {}, 'tftp boot/n1.nbi'],
    ['a BOOTP ROM a net boot image that was chosen', bootpRom, { loader: 'nbi' }, 'tftp boot/n1.nbi'],
  ])('%s', (_, values, change, expected) => {
    expect(next(values, change)).toBe(expected);
  });

  test.each<[string, Partial<BootClient>, string]>([
    ['an operating system', { loader: 'none', pxe: false }, '- an operating system needs no boot file'],
    ['UEFI on ARM', { firmware: 'efi-arm64' }, '- efi-arm64 firmware cannot start a kernel for x86-64'],
    ['UEFI of 32 bits', { firmware: 'efi-ia32' }, '- efi-ia32 firmware cannot start a kernel for x86-64'],
    ['a Raspberry Pi', { firmware: 'rpi' }, '- rpi firmware cannot start a kernel for x86-64'],
    ['an iPXE on ARM', { ...ipxe, firmware: 'efi-arm64' }, '- efi-arm64 firmware cannot start a kernel for x86-64'],
    ['an architecture that nobody knows', { firmware: 'other' }, '- other firmware cannot start a kernel for x86-64'],
    ['U-Boot', { loader: 'uboot' }, '- U-Boot cannot start a kernel for x86-64'],
  ])('nothing if it is %s, with a reason for the log', (_, values, expected) => {
    expect(next(values)).toBe(expected);
    expect(nextBoot(client(values), plan).kind).toBe('nothing');
  });

  it('is never the file that the client has just loaded', () => {
    for (const loader of ['auto', 'ipxe', 'ipxe-snp', 'pxelinux', 'grub', 'shim', 'nbi'] as const) {
      expect(next({ ...ipxe, ...efi }, { loader })).not.toMatch(/loaders\/.*(ipxe|undionly|snponly)/);
      expect(next(ipxe, { loader })).not.toMatch(/loaders\/.*(ipxe|undionly|snponly)/);
    }
  });
});

describe('the kernel command line', () => {
  const root = 'farm.root=10.11.0.1:/debian-13/0123456789ab,nocto';
  const consoles = 'console=tty0 loglevel=6 thunderbolt.host_reset=0 quiet console=ttyS1';
  it('has NIC, server and root, and the profile takes precedence', () => {
    expect(kernelCommandLine({ ...plan, httpPort: 8080 })).toBe(
      `BOOTIF=01-52-54-00-12-34-56 farm.server=10.11.0.1:8080 ${root} ${consoles}`,
    );
  });

  it.each([
    ['quiet', 'console=ttyS0,115200 console=tty0'],
    ['console=ttyS1,115200', 'console=tty0 console=ttyS1,115200'],
    ['console=ttyS0,9600', 'console=tty0 console=ttyS0,9600'],
  ])('with %s, has the consoles %s', (arg, expected) => {
    const line = kernelCommandLine({ ...plan, kernelArgs: [arg] });
    expect(line.match(/console=\S+/g)?.join(' ')).toBe(expected);
  });

  it('omits an unknown NIC', () => {
    const { mac: _, ...unknown } = plan;
    expect(kernelCommandLine(unknown)).toBe(`farm.server=10.11.0.1 ${root} ${consoles}`);
  });

  test.each<[BootAction, string]>([
    ['shell', 'farm.action=shell '],
    ['reinstall', 'farm.action=reinstall farm.script=/boot/n1/reinstall '],
    ['default', ''],
  ])('passes the action %s to the initramfs', (action, words) => {
    expect(kernelCommandLine({ ...plan, action })).toBe(
      `BOOTIF=01-52-54-00-12-34-56 farm.server=10.11.0.1 ${root} ${words}${consoles}`,
    );
  });

  it('names the single-file root with its checksum and size', () => {
    const packed = { kind: 'ram', file: 'root.squashfs', sha256: 'ab'.repeat(32), bytes: 123 } as const;
    expect(kernelCommandLine({ ...plan, root: packed })).toContain(
      ` farm.root=ram:http://10.11.0.1/images/debian-13/0123456789ab/root.squashfs,sha256=${'ab'.repeat(32)},bytes=123,overlay=/boot/n1/overlay.tar `,
    );
  });
});
