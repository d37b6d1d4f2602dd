// Boots PCs into the cluster from a CD and a USB stick holding the full image, without a lab's usual shortcuts.
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { mac } from '../../src/base/addresses.ts';
import { fetchStatus } from '../../src/cli/farm-status.ts';
import type { Lab } from '../../src/lab/lab.ts';
import { farm, labOf, makeFarm, onConsole, waitForNodes } from '../support/farm-under-test.ts';
import { uefi, withMachine } from '../support/spare-machine.ts';

const nics = { cd: mac('52:54:00:cd:00:01'), stick: mac('52:54:00:cd:00:02'), efi: mac('52:54:00:cd:00:03') };
const timeout = { timeout: 400_000, interval: 2000 };
let directory: string;
let medium: string;
let lab: Lab;

beforeAll(async () => {
  directory = makeFarm('whole-medium-test');
  const config = join(directory, 'farm.yaml');
  const emulated =
    '    kernel_args: [no_timer_check, clearcpuid=141, cryptomgr.notests, mitigations=off, norandmaps, quiet]\n';
  writeFileSync(config, readFileSync(config, 'utf8').replace('    console_login:', `${emulated}    console_login:`));
  medium = farm(directory, 'media', 'iso', '--all', join(directory, 'all.iso')).trim();
  lab = await labOf(directory, {
    machines: Object.entries(nics).map(([name, nic]) => ({ name, mac: nic, firmware: 'bios' })),
    powerOn: false,
  });
});
afterAll(() => lab?.down());

const eventually = (ask: () => Promise<unknown>, wanted: string) =>
  vi.waitFor(async () => expect(await ask()).toBe(wanted), timeout);
const asksAsUnknownMachine = (nic: string) =>
  eventually(
    async () => (await fetchStatus(directory)).unknown.find((each) => each.mac === nic)?.detail,
    'boot medium',
  );

it('the medium has the loaders and the image, but nothing node-specific', () => {
  const files = execFileSync('xorriso', ['-indev', medium, '-find', '/', '-type', 'f'], {
    encoding: 'utf8',
    stdio: 'pipe',
  });
  const names = files.replace(/[0-9a-f]{64}/, 'root').match(/[\w.]+(?=')/g);
  expect(names?.sort()).toEqual([
    'efi.img',
    'grub.cfg',
    'grub.cfg',
    'initrd',
    'isolinux.bin',
    'kernel',
    'ldlinux.c32',
    'root.squashfs',
    'syslinux.cfg',
  ]);
});

it.concurrent('a BIOS PC boots from the CD, waits to be admitted, joins the cluster, and corrects its clock from the server', () =>
  withMachine(lab, { name: 'cd', mac: nics.cd, qemu: ['-cdrom', medium, '-rtc', 'base=2003-01-01'] }, async () => {
    await asksAsUnknownMachine(nics.cd);
    farm(directory, 'add-node', nics.cd, '--name', 'cd');
    await waitForNodes(directory, ['cd'], ({ stage, agent }) => stage === 'up' && agent?.hostname === 'cd', 400);
    expect(readFileSync(lab.serveLog, 'utf8')).not.toMatch(/tftp\.|\/images\//);
    await eventually(() => onConsole(lab, 'cd', 'ls /run/systemd/timesync 2>&1; true'), 'synchronized');
    expect(Math.abs(Number(await onConsole(lab, 'cd', 'date +%s')) - Date.now() / 1000)).toBeLessThan(60);
    await eventually(
      () => onConsole(lab, 'cd', 'systemctl is-active systemd-udevd systemd-logind; true'),
      'active\nactive',
    );
    expect(await onConsole(lab, 'cd', 'systemctl --failed --no-legend --plain')).toBe('');
  }));

it.concurrent('UEFI boots the same image as a USB stick and as a CD', async () => {
  farm(directory, 'add-node', nics.stick, '--name', 'stick');
  const stick = [
    '-device',
    'qemu-xhci',
    '-drive',
    `file=${medium},if=none,id=s,format=raw,readonly=on`,
    '-device',
    'usb-storage,drive=s,bootindex=0',
  ];
  await withMachine(lab, { name: 'stick', mac: nics.stick, qemu: [...uefi, ...stick] }, async () => {
    await waitForNodes(directory, ['stick'], ({ reached }) => reached?.root !== undefined, 400);
  });
  await withMachine(lab, { name: 'efi', mac: nics.efi, qemu: [...uefi, '-cdrom', medium] }, () =>
    asksAsUnknownMachine(nics.efi),
  );
});
