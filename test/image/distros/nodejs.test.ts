// Which Node.js an image gets. test/interop/image/nodejs.test.ts runs it in another root.
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { findNode, nodeObstacle, nodeVersionOf } from '../../../src/image/distros/nodejs.ts';
import { nodeLicence } from '../../../src/image/distros/nodejs-licence.ts';
import { runtime, viewOf } from '../../support/viewed-root.ts';

const official = { arch: 'x64', hasTemporal: true, libraries: ['libatomic.so.1', 'libstdc++.so.6', 'libc.so.6'] };

it.each([
  [{}, undefined],
  [{ arch: 'arm64' }, 'it is for arm64'],
  [{ hasTemporal: false }, 'it was built without Temporal'],
  [{ libraries: ['libnode.so.147', 'libc.so.6'] }, "it is a distribution's build, which needs libnode.so.147"],
  [{ libraries: ['libc.musl-x86_64.so.1'] }, "it is a distribution's build, which needs libc.musl-x86_64.so.1"],
])('a build with %j has the obstacle: %s', (change, obstacle) => {
  expect(nodeObstacle({ ...official, ...change })).toBe(obstacle);
});

it("a kit's Node.js comes before the server's, and that before another image's", async () => {
  const other = await viewOf({ ...runtime, 'usr/lib/farm/runtime/node/version': '26.0.1\n' });
  const oldKit = await viewOf({ ...runtime, 'usr/lib/farm/runtime/node/version': undefined });
  expect([...findNode(other, []).keys()]).toEqual(['bin/node', 'node/ld.so', 'node/version']);
  expect(nodeVersionOf(findNode(oldKit, [other]))).toBe(process.versions.node);
});

it("the licence is the installation's, unless that file is another program's", () => {
  const prefix = mkdtempSync(join(tmpdir(), 'farm-licence-'));
  writeFileSync(join(prefix, 'LICENSE'), 'Another program is free');
  expect(nodeLicence(prefix)).toEqual({ isComplete: false, text: expect.stringContaining('https://nodejs.org/') });
  writeFileSync(join(prefix, 'LICENSE'), 'Node.js is licensed for use');
  expect(nodeLicence(prefix)).toEqual({ isComplete: true, text: 'Node.js is licensed for use' });
});
