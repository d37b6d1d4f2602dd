import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { mac } from '../../src/base/addresses.ts';
import type { Lab } from '../../src/lab/lab.ts';
import { type NicModel, nicModels } from '../../src/lab/lab-plan.ts';
import { farm, labOf, makeFarm, onConsole, waitForNodes } from '../support/farm-under-test.ts';
import { bootCompletely, setProfile, shutDownCleanly, stepSeconds } from './real-pcs/checks.ts';

const drivers: Readonly<Record<NicModel, string>> = {
  e1000: 'e1000',
  e1000e: 'e1000e',
  i82559er: 'e100',
  ne2k_pci: 'ne2k-pci',
  pcnet: 'pcnet32',
  rtl8139: '8139cp',
  'virtio-net-pci': 'virtio_net',
  vmxnet3: 'vmxnet3',
};

/** A dead battery, and a clock that is years ahead. Each NIC gets both. */
const wrongYears = [2009, new Date().getUTCFullYear() + 7];

/** QEMU's ROM for the 82559 has no UEFI driver. */
const models = { bios: nicModels, uefi: nicModels.filter((card) => card !== 'i82559er') };

const pcs = (['bios', 'uefi'] as const).flatMap((firmware, row) =>
  models[firmware].map((card, column) => {
    const id = `${row}:0${column}`;
    return {
      name: `n${row * nicModels.length + column + 1}`,
      mac: mac(`52:54:00:74:0${id}`),
      firmware,
      card,
      rtc: `${wrongYears[(row + column) % 2]}-03-04T05:06:07`,
      otherMacs: [mac(`52:54:00:74:1${id}`)],
      othersOnUsb: true,
    };
  }),
);

let directory: string;
let lab: Lab;

beforeAll(async () => {
  directory = makeFarm('real-pcs-test');
  for (const pc of pcs) farm(directory, 'add-node', pc.mac);
  // Under iPXE, QEMU's 82559 and PCnet stop receiving for good after a burst of TCP. These loaders get smaller bursts.
  for (const { name, firmware } of pcs.filter(({ card }) => card === 'i82559er' || card === 'pcnet'))
    farm(directory, 'node', 'set', name, `loader=${firmware === 'bios' ? 'pxelinux' : 'grub'}`);
  setProfile(directory, { shared: ['/home'] });
  mkdirSync(join(directory, 'overlays/root/etc/modprobe.d'), { recursive: true });
  writeFileSync(join(directory, 'overlays/root/etc/modprobe.d/site.conf'), 'options usbcore autosuspend=74\n');
  lab = await labOf(directory, { machines: pcs, powerOn: false, masksNothing: true });
  // QEMU's NE2000 stops for good if a burst refills its ring before Linux has acknowledged the interrupt.
  for (const { name } of pcs.filter(({ card }) => card === 'ne2k_pci')) {
    const address = `10.11.0.${10 + Number(name.slice(1))}`;
    await lab.exec('ip', ['route', 'add', address, 'dev', 'farm0', 'cwnd', 'lock', '4']);
  }
}, 1_800_000);

afterAll(() => lab?.down());

for (const { name, firmware, card, rtc } of pcs) {
  it(`${firmware} ${card}: boots, sets its time, reports its devices and shuts down`, async ({ onTestFinished }) => {
    onTestFinished(async () => void (await lab.power(name, 'off')));
    const run = (line: string): Promise<string> => onConsole(lab, name, line, stepSeconds);
    await bootCompletely(lab, directory, name);

    // udev has renamed neither the boot NIC nor the one on USB.
    const nic = '/sys/class/net/$FARM_INTERFACE';
    expect(await run(`. /run/farm/boot.env; basename $(readlink ${nic}/device/driver)`)).toBe(drivers[card]);
    // QEMU's USB NIC matches two drivers, and the first to load gets it.
    expect(await run('ls -d /sys/bus/usb/drivers/*/*/net')).toMatch(/\/cdc_(ether|subset)\//);
    const linkFiles = 'for nic in /sys/class/net/*/device; do udevadm info -q property $(dirname $nic); done';
    const properties = await run(`${linkFiles} | grep -E '^(INTERFACE|ID_NET_LINK_FILE)='`);
    expect(properties).toMatch(/^(INTERFACE=(eth|usb)\d\nID_NET_LINK_FILE=\S+\/99-farm\.link\n?){2}$/);
    expect(await run('cat /sys/module/usbcore/parameters/autosuspend')).toBe('74');

    const logind = 'org.freedesktop.login1 /org/freedesktop/login1 org.freedesktop.login1.Manager';
    expect(await run(`busctl call ${logind} CanSuspend`)).toBe('s "no"');

    await run('until [ -e /run/systemd/timesync/synchronized ]; do sleep 2; done');
    const asked = Date.now();
    const [seconds, rtcDate] = (await run('date +%s; cat /sys/class/rtc/rtc0/date')).split('\n');
    const answered = Date.now();
    expect(Number(seconds) * 1000).toBeGreaterThan(asked - 5000);
    expect(Number(seconds) * 1000).toBeLessThan(answered + 5000);
    expect(rtcDate).toBe(rtc.slice(0, 10));

    // The agent has survived the step of the clock. The 82559 asks for firmware, which the image has.
    const [node] = await waitForNodes(
      directory,
      [name],
      ({ stage, lastSeen = 0, agent }) => stage === 'up' && lastSeen > answered && agent?.takesJobs === true,
      stepSeconds,
    );
    expect(node?.agent?.lackingDevices ?? []).toEqual([]);

    await shutDownCleanly(lab, directory, name);
  }, 1_800_000);
}
