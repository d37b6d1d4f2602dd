// Tests what `farm doctor` says of devices without a driver or firmware.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import type { LackingDevice } from '../../src/cluster/messages/server/facts.ts';
import { loadFarm } from '../../src/config/config.ts';
import { firmwareHint, lackingDeviceFindings } from '../../src/doctor/hardware/lacking-devices.ts';
import type { NodeStatus } from '../../src/nodes/machines/status-response.ts';
import { makeImage } from '../support/made-image.ts';
import { makeSmallFarm } from '../support/small-farm.ts';

const top = mkdtempSync(join(tmpdir(), 'farm-hardware-'));
afterAll(() => rmSync(top, { recursive: true }));

const debian = { 'debian-archive-keyring': '1' };

test.each([
  ['intel/ice/ddp/ice.pkg', 'trixie', debian, 'add the package firmware-intel-misc to image a, with `components'],
  ['intel/ice/ddp/ice.pkg', 'bookworm', debian, 'add the package firmware-misc-nonfree '],
  ['xe/lnl_guc_70.bin', 'trixie', debian, 'add the package firmware-intel-graphics '],
  ['xe/lnl_guc_70.bin', 'bookworm', debian, 'Debian has no package with it'],
  ['intel/sof-ipc4/mtl/sof-mtl.ri', 'trixie', debian, 'add the package firmware-sof-signed '],
  ['amdgpu/gc_12.bin', 'trixie', { ...debian, 'firmware-amd-graphics': '1' }, 'install a newer version'],
  ['acme/a.bin', 'trixie', debian, '`apt-file search acme/a.bin`'],
  ['rtl_nic/rtl8168h-2.fw', 'noble', { 'ubuntu-keyring': '1' }, 'add the package linux-firmware '],
  ['intel/sof/sof-tgl.ri', 'rocky', {}, 'add the package alsa-sof-firmware '],
])('the hint for %s in %s with %j is: %s', (file, suite, packages, hint) => {
  expect(firmwareHint(file, { name: 'a', suite, packages })).toContain(hint);
});

test('nodes that lack the same share a finding', async () => {
  const names = ['n1', 'n2', 'n3', 'n4'];
  makeSmallFarm(top, [
    'name: lab',
    'networks: { main: { interface: eth1, address: 10.11.0.1/24 } }',
    'nodes:',
    ...names.map(
      (name, index) => `  ${name}: { id: ${index + 1}, mac: "52:54:00:00:00:1${index}", ip: 10.11.0.1${index} }`,
    ),
  ]);
  await makeImage(join(top, 'images'), { name: 'debian-13', files: {}, packages: debian });
  const realtek: LackingDevice = { kind: 'network', id: '10ec:8168', firmware: 'rtl_nic/rtl8168h-2.fw' };
  const lacking: (readonly LackingDevice[] | undefined)[] = [
    [realtek],
    [realtek, { kind: 'network', id: '10ec:8127' }],
    [{ kind: 'graphics', id: '10de:2b85', driver: 'nouveau' }],
  ];
  const nodes = names.map((name, index) => ({ name, agent: { lackingDevices: lacking[index] } }) as NodeStatus);
  expect(lackingDeviceFindings(loadFarm(top), nodes)).toMatchObject([
    {
      state: 'warn',
      message: 'n[1-2]: the network card 10ec:8168 lacks the firmware rtl_nic/rtl8168h-2.fw',
      hint: expect.stringContaining('firmware-realtek to image debian-13'),
    },
    { message: 'n2: the network card 10ec:8127 has no driver', hint: expect.stringContaining('a newer kernel') },
    { message: 'n3: the driver nouveau did not accept the graphics card 10de:2b85' },
  ]);
});
