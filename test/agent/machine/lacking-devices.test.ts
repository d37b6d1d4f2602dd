// Finds devices without a driver or firmware in a copy of sysfs, and in records as Linux 6.12 writes them.
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { LackingDevices } from '../../../src/agent/machine/lacking-devices.ts';
import { MissingFirmware } from '../../../src/agent/machine/missing-firmware.ts';

let top: string;
let firmware: MissingFirmware;
let devices: LackingDevices;

/** The modules by vendor. */
const modules: Readonly<Record<string, readonly string[] | undefined>> = {
  '8086': ['i915', 'xe'],
  '10EC': ['r8169'],
  '1F0A': [],
};

beforeEach(() => {
  top = mkdtempSync(join(tmpdir(), 'farm-devices-'));
  firmware = new MissingFirmware(join(top, 'firmware'));
  devices = new LackingDevices({ sys: top, firmware, driversOf: async (alias) => modules[alias.slice(9, 13)] });
});
afterEach(() => rmSync(top, { recursive: true }));

function write(path: string, text = ''): void {
  mkdirSync(dirname(join(top, path)), { recursive: true });
  writeFileSync(join(top, path), text);
}

function addPci(address: string, id: string, kind: string, ...links: readonly string[]): void {
  write(`bus/pci/devices/${address}/modalias`, `pci:v0000${id.replace(':', 'd0000')}sv00001043sd00008677${kind}\n`);
  for (const link of links) write(`bus/pci/devices/${address}/${link}`);
}

const record = (text: string, priority = 4): string => `${priority},812,5140900,-;${text}\n SUBSYSTEM=pci\n`;
const ethernet = 'bc02sc00i00';

test('a card for which no module exists is listed once, but no bridge, Wi-Fi or virtual function', async () => {
  for (const port of [0, 1]) addPci(`0000:02:00.${port}`, '1F0A:6801', ethernet);
  addPci('0000:00:01.0', '1F0A:0001', 'bc06sc00i00');
  addPci('0000:03:00.0', '1F0A:0002', 'bc02sc80i00');
  addPci('0000:04:00.0', '1F0A:0003', ethernet, 'physfn');
  addPci('0000:05:00.0', '1F0A:0004', ethernet, 'driver');
  addPci('0000:06:00.0', '1234:0005', ethernet); // modprobe cannot tell
  expect(await devices.find()).toEqual([{ kind: 'network', id: '1f0a:6801' }]);
});

test('a driver counts as having refused a device only once it has been loaded for two looks', async () => {
  addPci('0000:02:00.0', '10EC:8125', ethernet);
  for (const _ of [1, 2]) expect(await devices.find()).toEqual([]);
  write('module/r8169/refcnt');
  expect(await devices.find()).toEqual([]);
  expect(await devices.find()).toEqual([{ kind: 'network', id: '10ec:8125', driver: 'r8169' }]);
  write('bus/pci/devices/0000:02:00.0/driver');
  expect(await devices.find()).toEqual([]);
});

test.each([
  ['network', ethernet, 'ice', 'Direct firmware load for FILE failed with error -2', 'intel/ice/ddp/ice.pkg'],
  [
    'graphics',
    'bc03sc00i00',
    'i915',
    '[drm] *ERROR* GT0: GuC firmware FILE: fetch failed -ENOENT',
    'i915/adlp_guc_70.bin',
  ],
  ['graphics', 'bc03sc02i00', 'nouveau', 'firmware: failed to load FILE (-2)', 'nvidia/tu117/nvdec/scrubber.bin'],
  ['sound', 'bc04sc03i80', 'sof-audio-pci-intel-tgl', ' Firmware file: FILE', 'intel/sof/sof-tgl.ri'],
  ['usb', 'bc0Csc03i30', 'xhci-pci-renesas', 'failed to load firmware FILE: -2', 'renesas_usb_fw.mem'],
])('the firmware of a %s device (%s) is found in the message of %s', async (kind, code, driver, message, file) => {
  addPci('0000:00:02.0', '8086:46A6', code, 'driver');
  firmware.take(record(`${driver} 0000:00:02.0: ${message.replace('FILE', file)}`));
  expect(await devices.find()).toEqual([{ kind, id: '8086:46a6', firmware: file }]);
});

test('a USB NIC is listed with its firmware, unless it is wireless', async () => {
  for (const [nic, port] of Object.entries({ eth1: '2-1:1.0', wlan0: '2-2:1.0' })) {
    write(`devices/${port}/modalias`, `usb:v0BDAp815${port[2]}d3000dc00dsc00dp00icFFiscFFip00in00\n`);
    write(`class/net/${nic}/${nic === 'wlan0' ? 'phy80211' : 'type'}`);
    symlinkSync(`../../../devices/${port}`, join(top, 'class/net', nic, 'device'));
    firmware.take(record(`r8152 ${port}: Direct firmware load for rtl_nic/a.fw failed with error -2`));
  }
  write('class/net/bonding_masters');
  expect(await devices.find()).toEqual([{ kind: 'network', id: '0bda:8151', firmware: 'rtl_nic/a.fw' }]);
});

test('an optional file, a compressed one, a bad name and the message of a program do not count', () => {
  write('firmware/intel/ice/ddp/ice.pkg.xz');
  firmware.take(record('ice a: firmware: failed to load intel/ice/ddp/ice-0123456789abcdef.pkg (-2)'));
  firmware.take(record('ice a: Direct firmware load for intel/ice/ddp/ice.pkg failed with error -2'));
  firmware.take(record('ice a: Direct firmware load for \x1b[2J failed with error -2'));
  firmware.take(record('ice a: Direct firmware load for other.bin failed with error -2', 12));
  expect(firmware.of('a')).toBeUndefined();
});
