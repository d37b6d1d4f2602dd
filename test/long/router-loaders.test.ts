// Every loader gets its kernel behind the lab's router, whose lease names no boot server.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, it } from 'vitest';
import { mac } from '../../src/base/addresses.ts';
import type { Lab } from '../../src/lab/lab.ts';
import type { Firmware } from '../../src/lab/lab-plan.ts';
import { farm, labOf, makeFarm, waitForNodes } from '../support/farm-under-test.ts';

const ways: readonly (readonly [Firmware, loader: string])[] = [
  ['bios', 'auto'],
  ['bios', 'pxelinux'],
  ['uefi', 'auto'],
  ['uefi', 'grub'],
  ['uefi', 'shim'],
  ['uefi-http', 'auto'],
  ['uefi-http', 'shim'],
];
const machines = ways.map(([firmware, loader], index) => ({
  name: `${firmware}-${loader}`,
  mac: mac(`52:54:00:fa:01:0${index}`),
  firmware,
  loader,
}));

let directory: string;
let lab: Lab;

beforeAll(async () => {
  directory = makeFarm('router-loaders');
  const config = join(directory, 'farm.yaml');
  const text = readFileSync(config, 'utf8').replace(/^ {4}range: .*\n/m, '$&    dhcp: proxy\n');
  writeFileSync(config, text.replace(/^sealed: false/m, 'sealed: true'));
  for (const machine of machines) {
    farm(directory, 'add-node', machine.mac, '--name', machine.name);
    farm(directory, 'node', 'set', machine.name, `loader=${machine.loader}`);
  }
  lab = await labOf(directory, { machines, powerOn: false, router: [] });
});
afterAll(() => lab?.down());

it.each(machines)('$firmware with loader: $loader', async ({ name }) => {
  await lab.power(name, 'on');
  try {
    await waitForNodes(directory, [name], ({ stage }) => stage === 'kernel', 120);
  } finally {
    await lab.power(name, 'off');
  }
});
