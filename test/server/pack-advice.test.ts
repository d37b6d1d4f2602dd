// Tests when the server tells a node to boot without the boot pack.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ipv4 } from '../../src/base/addresses.ts';
import { silentLog } from '../../src/base/log.ts';
import type { HttpRequest } from '../../src/boot/http/server.ts';
import { BootTracker } from '../../src/nodes/machines/boot-tracker.ts';
import { LiveFarm } from '../../src/overlays/live.ts';
import { type NodeCallParts, nodeCallAt } from '../../src/server/node-calls.ts';
import { makeSmallFarm } from '../support/small-farm.ts';

test('a node skips the pack only while no other has begun a boot lately, or offers it', async ({ onTestFinished }) => {
  const directory = mkdtempSync(join(tmpdir(), 'farm-pack-advice-'));
  makeSmallFarm(directory, [
    'name: lab',
    'networks: { main: { interface: eth1, address: 10.11.0.1/24 } }',
    'nodes:',
    ...[1, 2].map((n) => `  n${n}: { id: ${n}, mac: "52:54:00:00:00:0${n}", ip: 10.11.0.1${n} }`),
  ]);
  let now = 1e12;
  const live = new LiveFarm({ directory, builtinOverlays: [], programFiles: [], log: silentLog });
  const images = { current: () => undefined };
  const bootTracker = new BootTracker(live, { now: () => now }, silentLog, { images, servesDhcp: true });
  onTestFinished(async () => {
    await bootTracker.close();
    rmSync(directory, { recursive: true });
  });
  const call = async (name: string, file: string, version = '0123456789ab') => {
    const path = `/images/a/${version}/${file}`;
    const node = live.published.byName.get(name);
    return node && nodeCallAt(path)?.({ bootTracker } as NodeCallParts, { path } as HttpRequest, node);
  };
  const expectAdvice = async (name: string, text: string) =>
    expect(await call(name, 'boot.pack.advice')).toEqual({ kind: 'text', text: `${text}\n` });

  bootTracker.reached(ipv4('10.11.0.11'), 'dhcp', 'bios rom');
  await expectAdvice('n1', 'skip');
  now += 290_000;
  bootTracker.reached(ipv4('10.11.0.11'), 'up', 'running');
  await expectAdvice('n2', 'load');
  now += 20_000;
  await expectAdvice('n2', 'skip');
  await call('n1', 'boot.pack.peers', 'ba9876543210');
  await expectAdvice('n2', 'skip');
  await call('n1', 'boot.pack.peers');
  await expectAdvice('n2', 'load');
  await expectAdvice('n1', 'skip');
  now += 200_000;
  await expectAdvice('n2', 'skip');
});
