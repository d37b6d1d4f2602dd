// Tests how the server builds the overlays of roots in memory beside its other work, and while farm.yaml changes.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { gunzipSync } from 'node:zlib';
import { expect, onTestFinished, test, vi } from 'vitest';
import { systemClock as clock } from '../../src/base/clock.ts';
import { silentLog } from '../../src/base/log.ts';
import { Images } from '../../src/image-store/images.ts';
import { BootTracker } from '../../src/nodes/machines/boot-tracker.ts';
import { LiveFarm } from '../../src/overlays/live.ts';
import { RamRoots } from '../../src/server/ram-roots.ts';
import { makeImage } from '../support/made-image.ts';
import { makeSmallFarm } from '../support/small-farm.ts';

async function servedFarm() {
  const directory = mkdtempSync(join(tmpdir(), 'farm-ram-roots-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  makeSmallFarm(directory, [
    'name: lab',
    'networks: { main: { interface: eth1, address: 10.11.0.1/24 } }',
    'profiles: { default: { image: a, root: ram } }',
    'nodes: { n1: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.0.11 } }',
  ]);
  const version = `a/${await makeImage(join(directory, 'images'), { name: 'a', files: { 'etc/issue': 'a' } })}`;
  mkdirSync(join(directory, 'overlays/root'), { recursive: true });
  const live = new LiveFarm({ directory, builtinOverlays: [], programFiles: [], log: silentLog });
  const images = new Images(directory, []);
  const bootTracker = new BootTracker(live, clock, silentLog, { images, servesDhcp: true });
  onTestFinished(() => bootTracker.close());
  const ramRoots = new RamRoots({ live, images, bootTracker, clock });
  const n1 = live.published.farm.nodes[0] ?? expect.fail('the farm has no node');
  return {
    n1,
    bootTracker,
    isImageLoaded: () => images.unreadManifest(version) === undefined,
    publish: (text: string) => {
      writeFileSync(join(directory, 'overlays/root/motd'), text);
      return live.reload();
    },
    fetchText: async () => gunzipSync((await ramRoots.archive(version, n1, true)) ?? '').toString(),
  };
}

test('the event loop turns while the image is loaded for the first archive', async () => {
  const { fetchText, isImageLoaded } = await servedFarm();
  const fetched = fetchText();
  await nextTurn();
  expect(isImageLoaded()).toBe(false);
  await fetched;
  expect(isImageLoaded()).toBe(true);
});

test('a request has the edits that came before it, even while an earlier request is served', async () => {
  const { fetchText, publish } = await servedFarm();
  await publish('first edit');
  const earlier = fetchText();
  await nextTurn();
  await publish('second edit');
  expect(await fetchText()).toContain('second edit');
  expect(await earlier).toContain('first edit');
});

test("the work begins with the node's boot menu", async () => {
  const { n1, bootTracker, isImageLoaded, fetchText } = await servedFarm();
  bootTracker.announceStep(n1, { kind: 'menu', action: n1.profile.boot, hasPartialInitramfs: false });
  await vi.waitUntil(isImageLoaded, 20_000);
  await fetchText();
});
