// Boots PCs behind a real dnsmasq that names one boot file for all clients, and follows the hints of `farm status`.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { mac } from '../../src/base/addresses.ts';
import type { Lab } from '../../src/lab/lab.ts';
import type { Firmware } from '../../src/lab/lab-plan.ts';
import { farm, labOf, makeFarm, waitForNodes } from '../support/farm-under-test.ts';

const nic = mac('52:54:00:1b:00:01');
const reservation = `--dhcp-host=${nic},10.11.0.11`;
const naming = (file: string, server = '10.11.0.1') => [reservation, `--dhcp-boot=${file},,${server}`];
let directory: string;
let lab: Lab;
afterEach(() => lab?.down());

async function start(dhcp: 'off' | 'proxy', firmware: Firmware, router: readonly string[]): Promise<void> {
  directory = makeFarm('one-boot-file-test');
  const config = join(directory, 'farm.yaml');
  writeFileSync(config, readFileSync(config, 'utf8').replace(/^ {4}range: .*$/m, `$&\n    dhcp: ${dhcp}`));
  farm(directory, 'add-node', nic);
  lab = await labOf(directory, { router, machines: [{ name: 'n1', mac: nic, firmware }] });
}

async function restartWith(router: readonly string[]): Promise<void> {
  await lab.power('n1', 'off');
  await lab.restartRouter(router);
  await lab.power('n1', 'on');
}

const stuckBoots = () => readFileSync(lab.serveLog, 'utf8').match(/"boot\.stuck"/g)?.length ?? 0;

it('a BIOS PC loops with iPXE, and boots with the file that the hint names', async () => {
  await start('off', 'bios', naming('undionly.kpxe'));
  const [looping] = await waitForNodes(directory, ['n1'], ({ problem }) => problem?.cause === 'loader-loop', 180);
  const [, file = ''] = /change the boot file to ([\w.]+),/.exec(looping?.problem?.hint ?? '') ?? [];
  await restartWith(naming(file));
  const [booted] = await waitForNodes(directory, ['n1'], ({ stage }) => stage === 'up', 600);
  expect([file, booted?.problem, stuckBoots()]).toEqual(['pxelinux.0', undefined, 1]);
});

it.each(['snponly.efi', 'grubx64.efi'])('a UEFI PC gets its kernel with %s', async (file) => {
  await start('off', 'uefi', naming(file));
  await waitForNodes(directory, ['n1'], ({ reached }) => reached?.kernel !== undefined, 300);
  expect(stuckBoots()).toBe(0);
});

it("with proxy DHCP, status blames the router's own boot file, and the PC boots without it", async () => {
  await start('proxy', 'bios', naming('old.0', '10.11.0.254'));
  await waitForNodes(directory, ['n1'], ({ problem }) => problem?.cause === 'not-fetched', 180);
  expect(farm(directory, 'status')).toMatch(/Remove the boot file/);
  await restartWith([reservation]);
  await waitForNodes(directory, ['n1'], ({ stage, problem }) => stage === 'kernel' && problem === undefined, 300);
  expect(stuckBoots()).toBe(1);
});
