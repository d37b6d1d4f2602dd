// What the nodes of an outdated image version get, and what the administrator is told.
import { existsSync, mkdirSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { decryptMessage, encryptMessage, type OverlayReply } from '../../src/cluster/messages/server/overlay.ts';
import { parseFarm } from '../../src/config/config.ts';
import { lentNodeDirectory } from '../../src/config/directory.ts';
import { tagClient } from '../../src/config/farm.ts';
import { indexFarm } from '../../src/config/registry.ts';
import { imageFindings } from '../../src/doctor/images/built-images.ts';
import { nodeVersionIn } from '../../src/image/distros/nodejs.ts';
import { RootView } from '../../src/image/distros/root-view.ts';
import { imageFaults } from '../../src/image-store/image-faults.ts';
import { Images } from '../../src/image-store/images.ts';
import { outdatedImageProblem, prepareLentNode } from '../../src/image-store/outdated-images.ts';
import { RamRoots } from '../../src/server/ram-roots.ts';
import { makeImage } from '../support/made-image.ts';
import { overlayArchive } from '../support/overlay-archives.ts';

const directory = mkdtempSync(join(tmpdir(), 'farm-outdated-'));
const program = 'usr/lib/farm/runtime/bin/node';
const files = { 'usr/bin/dnf': '', [program]: 'an earlier Node.js', 'usr/lib/farm/runtime/ld.so': "Perl's loader" };
const farm = parseFarm(
  `name: lab
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
profiles: { default: { image: old } }
nodes:
  n1: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.0.11 }
  n2: { id: 2, mac: "52:54:00:00:00:02", ip: 10.11.0.12, root: ram }
`,
  directory,
);

function baseOf(image: string) {
  const images = new Images(directory, []);
  return images.base(images.current(image) ?? '') ?? expect.fail(`${image} is missing`);
}

beforeAll(async () => {
  mkdirSync(join(directory, 'state'));
  await makeImage(join(directory, 'images'), { name: 'old', files, isOutdated: true });
  await makeImage(join(directory, 'images'), { name: 'agentless', files: {}, isOutdated: true });
  await makeImage(join(directory, 'images'), { name: 'new', files });
  prepareLentNode(directory);
}, 60_000);
afterAll(() => rmSync(directory, { recursive: true }));

it("only a version that needs it gets the server's Node.js", () => {
  const versions = ['old', 'agentless', 'new'].map((image) => nodeVersionIn(new RootView(baseOf(image))));
  expect(versions).toEqual([process.versions.node, undefined, undefined]);
});

it('a running program keeps the files of the image', () => {
  const base = baseOf('old');
  const mapped = new Images(directory, []).root(base.version)?.find(program) ?? expect.fail('it is missing');
  expect(new RootView(base).find(program)).toMatchObject({ mode: 0o755, size: expect.toSatisfy((size) => size > 1e7) });
  expect(base.object(mapped.id)?.content).toEqual(mapped.content);
  expect(new RootView(base).text('usr/lib/farm/runtime/ld.so')).toBe("Perl's loader");
});

it("a server's restart leaves the copy as it is", () => {
  const stamp = () => statSync(join(lentNodeDirectory(directory), 'bin/node')).ctimeMs;
  const before = stamp();
  prepareLentNode(directory);
  expect(stamp()).toBe(before);
});

it('a root in RAM does not get it', () => {
  const node = farm.nodes[1] ?? expect.fail('n2 is missing');
  expect(gunzipSync(overlayArchive(baseOf('old'), tagClient(farm, node))).length).toBeLessThan(10_000);
});

it.each([
  ['old', ['etc/userdb/ann.user']],
  ['new', ['etc/userdb/ann.user', 'usr/lib/farm/farm-agent.mjs']],
])('a running root in RAM of the %s image follows %j', async (image, followed) => {
  const body = { kind: 'bytes', bytes: Buffer.alloc(0) } as const;
  const overlay = ['etc/userdb/ann.user', 'usr/lib/farm/farm-agent.mjs'].map((path) => ({
    path,
    mode: 0o644,
    uid: 0,
    gid: 0,
    size: 0,
    body,
  }));
  const images = new Images(directory, overlay);
  const key = Buffer.alloc(32);
  const parts = {
    images,
    live: { onPublish: () => {}, published: { farm, overlay, ...indexFarm(farm) } },
    bootTracker: { onStep: () => {}, sessions: { keysOf: () => [key] } },
    clock: Date,
  };
  const request = encryptMessage(key, {
    version: images.current(image) ?? '',
    digest: '0'.repeat(64),
    notes: { kept: [], replaced: [] },
  });
  const node = farm.nodes[1] ?? expect.fail('n2 is missing');
  const reply = await new RamRoots(parts as never).answer({ body: Buffer.from(request) } as never, node);
  const { listing }: OverlayReply = JSON.parse(
    decryptMessage(key, reply.kind === 'text' ? reply.text : '', request) ?? '',
  );
  expect(listing?.entries.filter(({ kind }) => kind === 'file').map(({ path }) => path)).toEqual(followed);
});

it('doctor and the status name the command, and the nodes without an agent', () => {
  const { outdated } = imageFaults({ directory, names: ['old', 'new'], overlay: [] });
  expect(imageFindings(farm, { builtImages: new Set(['old']), outdatedImages: outdated })).toMatchObject([
    { state: 'bad', message: expect.stringMatching(/agent of n2$/), hint: 'as root, run: farm image update old' },
  ]);
  expect(outdated.map((image) => outdatedImageProblem(farm, image, false).reason)).toEqual([
    expect.stringMatching(/agent of n\[1-2\]$/),
  ]);
});

it('the copy goes with the last version that needs it', () => {
  rmSync(join(directory, 'images/old'), { recursive: true });
  prepareLentNode(directory);
  expect(existsSync(lentNodeDirectory(directory))).toBe(false);
});
