// A sealed farm behind the lab's router, with nothing set on that router. test/long/one-nic.test.ts goes on from here.
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { mac } from '../../src/base/addresses.ts';
import { loadFarm } from '../../src/config/config.ts';
import type { Lab } from '../../src/lab/lab.ts';
import { routerLeases } from '../../src/lab/lab-files.ts';
import { command, farm, labOf, makeFarm, waitForNodes } from '../support/farm-under-test.ts';
import { connectInternet, upstreamDns, webSite, webSiteUrl } from '../support/lab-internet.ts';
import { waitForText } from '../support/wait-for-text.ts';

const pc = { name: 'n1', mac: mac('52:54:00:fa:00:01'), firmware: 'uefi' } as const;

let directory: string;
let lab: Lab;

beforeAll(async () => {
  directory = makeFarm('router-test');
  const config = join(directory, 'farm.yaml');
  const text = readFileSync(config, 'utf8').replace(/^ {4}range: .*\n/m, '$&    dhcp: proxy\n');
  writeFileSync(config, text.replace(/^sealed: false/m, 'sealed: true'));
  lab = await labOf(directory, { machines: [pc], powerOn: false, router: [upstreamDns] });
  await connectInternet(lab);
});
afterAll(() => lab?.down());

it('a UEFI PC that add-node discovers boots, with the address that the router gave it', async () => {
  const discover = lab.spawn(process.execPath, [command, '-C', directory, 'add-node', '--discover', '1'], 'pipe');
  await once(discover.stderr!, 'data');
  await lab.power(pc.name, 'on');
  expect(await once(discover, 'exit')).toEqual([0, null]);
  // The firmware waits four seconds for farm's offer, which a busy host may exceed. Its user would then press reset.
  const outcome = await waitForText(lab.consoleLog(pc.name), /PXE-E\d\d|iPXE/, AbortSignal.timeout(200_000));
  if (outcome?.[0] !== 'iPXE') await lab.power(pc.name, 'reset');
  await waitForNodes(directory, [pc.name], ({ stage }) => stage === 'up', 400);
  const [, , leased] = readFileSync(routerLeases(lab.directory), 'utf8').split(' ');
  expect(loadFarm(directory).nodes.map(({ address }) => address)).toEqual([leased]);
});

it("its serial port gets the kernel's notices, but none of the many informational messages", () => {
  const shown = readFileSync(lab.consoleLog(pc.name), 'latin1');
  expect(shown).toContain('Linux version');
  expect(shown).not.toContain('BIOS-e820');
});

it("it resolves names by the router's DNS, and reaches the internet", () => {
  const fetch = `/usr/lib/apt/apt-helper -qq -o APT::Sandbox::User=root download-file ${webSiteUrl} /run/page && cat /run/page`;
  const said = farm(directory, 'ssh', pc.name, '--', `getent hosts router; ${fetch}`);
  expect(said).toMatch(/10\.11\.0\.254 +router\.lan/);
  expect(said).toContain(webSite.text);
});

it('farm lab refuses to work inside the lab, and leaves it reachable', async () => {
  const inside = lab.exec(process.execPath, [command, '-C', directory, 'lab', 'status']);
  await expect(inside).rejects.toThrow('a lab cannot be controlled from its own shell');
  expect(farm(directory, 'lab', 'status')).toMatch(/^n1 +running /m);
});

it('farm power reaches its agent from outside the lab, also after a restart of the server', async () => {
  await lab.killServe('SIGKILL');
  expect(farm(directory, 'lab', 'status')).toContain('lab restart-server');
  expect(farm(directory, 'lab', 'restart-server')).toMatch(/^farm serve: ready/);
  const restartedAt = Date.now();
  await waitForNodes(directory, [pc.name], ({ stage, lastSeen = 0 }) => stage === 'up' && lastSeen > restartedAt, 120);
  expect(farm(directory, 'power', 'off', pc.name, '--soft')).toMatch(/^n1 +agent +told /);
  await waitForNodes(directory, [pc.name], ({ stage }) => stage === 'leaving', 120);
});
