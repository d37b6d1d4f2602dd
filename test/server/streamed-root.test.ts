// Tests the server's side of `root: stream`: who gets it, its boot plan, its pieces, and the version that is kept for it.
import { createHash } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { ipv4 } from '../../src/base/addresses.ts';
import { silentLog } from '../../src/base/log.ts';
import type { HttpRequest } from '../../src/boot/http/server.ts';
import { kernelArguments } from '../../src/boot/plan.ts';
import { fetchImageUses } from '../../src/cli/images/known-uses.ts';
import { streamingFindings } from '../../src/doctor/images/streaming.ts';
import { Images } from '../../src/image-store/images.ts';
import { imageUses, usesOf } from '../../src/nodes/images/image-uses.ts';
import { BootTracker } from '../../src/nodes/machines/boot-tracker.ts';
import { readStreamedRoots, StreamedRoots } from '../../src/nodes/machines/streamed-roots.ts';
import { bootPlan } from '../../src/nodes/planning.ts';
import { LiveFarm } from '../../src/overlays/live.ts';
import { nodeFile } from '../../src/server/node-files.ts';
import { PieceFiles } from '../../src/server/piece-files.ts';
import { RamRoots } from '../../src/server/ram-roots.ts';
import { type MadeImage, makeImage } from '../support/made-image.ts';
import { makeSmallFarm } from '../support/small-farm.ts';

const address = ipv4('10.11.0.11');
const bootFiles = { 'root.squashfs': '0123456789', 'root.squashfs.pieces': 'the list' };

async function streamingFarm({ image = {} as Partial<MadeImage>, profile = '', node = '', users = '{}' } = {}) {
  const directory = mkdtempSync(join(tmpdir(), 'farm-streamed-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  makeSmallFarm(directory, [
    'name: lab',
    'networks: { main: { interface: eth1, address: 10.11.0.1/24 } }',
    `profiles: { default: { image: a, root: stream${profile} } }`,
    `users: ${users}`,
    `nodes: { n1: { id: 1, mac: "52:54:00:00:00:01", ip: ${address}${node} } }`,
  ]);
  const made = { name: 'a', files: { 'etc/issue': 'a' }, bootFiles, initramfs: { streamsRoot: true }, ...image };
  const version = `a/${await makeImage(join(directory, 'images'), made)}`;
  const live = new LiveFarm({ directory, builtinOverlays: [], programFiles: [], log: silentLog });
  const { farm } = live.published;
  const [n1] = farm.nodes;
  if (n1 === undefined) throw new Error('the farm has no node');
  const images = new Images(directory, []);
  const plan = bootPlan(farm, n1, { images, kernelArgs: [], packedRoot: () => images.packedRoot(version) });
  return { directory, live, farm, n1, images, version, plan };
}

test('the kernel gets the checksum of the piece list, and the overlay of the same version', async () => {
  const { plan, version, farm } = await streamingFarm();
  const sha256 = createHash('sha256').update('the list').digest('hex');
  expect(plan && kernelArguments(plan)).toContain(
    `farm.root=stream:http://10.11.0.1/images/${version}/root.squashfs,pieces=${sha256},overlay=/boot/stream/${version}/overlay.tar`,
  );
  expect(streamingFindings(farm, [])).toEqual([]);
});

test.each([
  [{ initramfs: {} }, 'has no initramfs with farm-pack and the module nbd'],
  [{ mode: 0o600 }, 'has files in its squashfs that not everybody may read'],
])('an image with %j is read by NFS, and doctor says why', async (image, lack) => {
  const { plan, farm, n1 } = await streamingFarm({ image });
  expect([plan?.root.kind, n1.profile.forget]).toEqual(['nfs', { except: [] }]);
  expect(streamingFindings(farm, [])).toMatchObject([{ state: 'warn', message: expect.stringContaining(lack) }]);
});

test.each([
  [', forget: true', '', 'stream'],
  [', forget: true', ', forget: false', 'nfs'],
  [', forget: false', '', 'nfs'],
  [', forget: { except: [/var/log] }', '', 'nfs'],
  [', forget: false', ', root: stream', 'stream'],
  ['', ', root: ram, forget: false', 'ram'],
])('a profile with "root: stream%s" and a node with "%s" give the root %s', async (profile, node, root) => {
  expect((await streamingFarm({ profile, node })).n1.profile.root).toBe(root);
});

test.each([
  ['', 'nfs', ['the home /home/ann is in no shared path']],
  [', shared: [/home]', 'stream', []],
])('with a user and "root: stream%s", the root is %s, so that her home is kept', async (profile, kind, reasons) => {
  const { plan, farm } = await streamingFarm({ profile, users: '{ ann: { uid: 1000 } }' });
  expect(plan?.root.kind).toBe(kind);
  expect(streamingFindings(farm, []).map(({ message }) => message.split(',')[0])).toEqual(reasons);
});

test.each([
  [2 ** 26, 'stream', []],
  [2 ** 26 + 1, 'nfs', ['the overlays have more than 64 MiB']],
])('with overlays of %d bytes, the root is %s', async (size, kind, reasons) => {
  const { farm, n1, images, version } = await streamingFarm();
  const body = { kind: 'file', path: Buffer.from('film') } as const;
  const overlay = [{ path: 'opt/film', mode: 0o644, uid: 0, gid: 0, size, body }];
  const plan = bootPlan(farm, n1, { images, kernelArgs: [], overlay, packedRoot: () => images.packedRoot(version) });
  expect(plan?.root.kind).toBe(kind);
  expect(streamingFindings(farm, overlay).map(({ message }) => message.split(',')[0])).toEqual(reasons);
});

test('pieces come only from a public squashfs, and from within it', async () => {
  const ask = ({ directory, images, version }: Awaited<ReturnType<typeof streamingFarm>>, range: string) =>
    new PieceFiles(directory, images).answer({
      method: 'GET',
      path: `/images/${version}/root.squashfs`,
      headers: { 'user-agent': 'farm-pack', range },
    } as HttpRequest);
  const open = await streamingFarm();
  expect(await ask(open, 'bytes=2-4')).toEqual({ kind: 'part', bytes: Buffer.from('234'), first: 2, size: 10 });
  for (const range of ['bytes=2-10', 'bytes=4-2', 'bytes=2-']) expect(await ask(open, range)).toBeUndefined();
  expect(await ask(await streamingFarm({ image: { mode: 0o600 } }), 'bytes=2-4')).toBeUndefined();
});

test("a version is in use from the boot that streams it until the node's next boot or shutdown", async () => {
  const { directory, live, images, version, n1 } = await streamingFarm();
  const serve = async (work: (tracker: BootTracker) => unknown): Promise<void> => {
    const tracker = new BootTracker(live, { now: () => 1e12 }, silentLog, { images, servesDhcp: true });
    await work(tracker);
    await tracker.close();
  };
  const fetchOverlay = async (bootTracker: BootTracker): Promise<void> => {
    const { overlayAccess: access, sessions, streamedRoots } = bootTracker;
    const request = { method: 'GET', path: `/boot/stream/${version}/overlay.tar`, headers: {} } as HttpRequest;
    const ramRoots = new RamRoots({ live, images, bootTracker, clock: { now: () => 1e12 } });
    const response = await nodeFile({ live, images, ramRoots, access, sessions, streamedRoots }, request, address);
    expect(response?.kind).toBe('bytes');
  };
  await serve(fetchOverlay); // by a user of the node
  expect(readStreamedRoots(directory).get(address)?.version).toBeUndefined();
  await serve((tracker) => {
    tracker.registeredKey(n1, 'key');
    return fetchOverlay(tracker);
  });
  expect(readStreamedRoots(directory).get(address)?.version).toBe(version);
  const runningWhile = (stage: 'up' | 'silent' | 'off') =>
    usesOf(imageUses(new Map(), [{ name: 'n1', stage }], [], new Map([['n1', version]])), version).running;
  expect([runningWhile('up'), runningWhile('silent'), runningWhile('off')]).toEqual([['n1'], ['n1'], []]);
  await serve((tracker) => tracker.registeredKey(n1, 'next key'));
  expect(readStreamedRoots(directory).get(address)?.version).toBeUndefined();
});

test("a version stays in reserve for a PC whose address is no longer a node's", async () => {
  const { directory, version } = await streamingFarm();
  const roots = new StreamedRoots(directory, silentLog);
  roots.note(ipv4('10.11.0.99'), version);
  await roots.close();
  expect(usesOf(await fetchImageUses(directory, []), version).spare).toEqual([expect.stringContaining('10.11.0.99')]);
});
