// The Node.js of the runtime runs in a root that has nothing else, or only what would break it.
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { removeTree } from '../../../src/base/files/remove-tree.ts';
import { koffiForNodes } from '../../../src/base/installed/koffi.ts';
import { runtimePrograms } from '../../../src/base/installed/runtime.ts';
import { agentDirectory, nativeDirectory, version } from '../../../src/cli/package.ts';
import { findNode } from '../../../src/image/distros/nodejs.ts';
import { addRuntime } from '../../../src/image/distros/runtime.ts';
import { RootWriter } from '../../../src/image/root/root-writer.ts';

const top = mkdtempSync(join(tmpdir(), 'farm-nodejs-'));
const root = join(top, 'name/build/root');

beforeAll(async () => {
  mkdirSync(join(root, '..'), { recursive: true });
  const writer = new RootWriter(root);
  writer.addDirectory('.', { mode: 0o755, uid: 0, gid: 0, mtime: { seconds: 0, nanoseconds: 0 } });
  await addRuntime(writer, findNode(undefined, []));
  writer.finish();
  for (const directory of ['etc', 'lib64']) mkdirSync(join(root, directory));
  for (const name of ['libc.so.6', 'libstdc++.so.6']) writeFileSync(join(root, 'lib64', name), 'of another system');
  writeFileSync(join(root, 'etc/hosts'), '10.11.0.1 server\n');
  copyFileSync(join(agentDirectory, 'farm-agent.mjs'), join(root, 'farm-agent.mjs'));
  copyFileSync(join(nativeDirectory, koffiForNodes), join(root, 'koffi.node'));
});
afterAll(() => removeTree(top));

function node(...args: readonly string[]): string {
  const command = ['--root', root, `${runtimePrograms}/node`, ...args];
  return execFileSync('/usr/bin/unshare', command, { encoding: 'utf8', env: { LD_LIBRARY_PATH: '/lib64' } }).trim();
}

it("the agent starts, whatever the user's LD_LIBRARY_PATH", () => {
  expect(node('/farm-agent.mjs', '--version')).toBe(version());
});

it('it has Temporal, looks up hosts, and calls the C library through koffi', () => {
  expect(node('-p', "Temporal.PlainDate.from('2028-02-01').daysInMonth")).toBe('29');
  expect(node('-e', "dns.lookup('server', (error, address) => console.log(error ?? address))")).toBe('10.11.0.1');
  expect(node('-p', "require('/koffi.node').load('libc.so.6').func('int abs(int)')(-7)")).toBe('7');
});
