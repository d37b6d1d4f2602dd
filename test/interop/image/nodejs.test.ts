// The Node.js of the runtime runs in a root that has nothing else, or only what would break it.
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { removeTree } from '../../../src/base/files/remove-tree.ts';
import { koffiForNodes } from '../../../src/base/installed/koffi.ts';
import { runtimePrograms } from '../../../src/base/installed/runtime.ts';
import { agentDirectory, nativeDirectory, version } from '../../../src/cli/package.ts';
import { writeBootPack } from '../../../src/image/boot/boot-pack.ts';
import { findNode } from '../../../src/image/distros/nodejs.ts';
import { addRuntime } from '../../../src/image/distros/runtime.ts';
import { formatMtree } from '../../../src/image/formats/mtree.ts';
import { RootWriter } from '../../../src/image/root/root-writer.ts';

const top = mkdtempSync(join(tmpdir(), 'farm-nodejs-'));
const root = join(top, 'name/build/root');

beforeAll(async () => {
  mkdirSync(join(root, '..'), { recursive: true });
  const writer = new RootWriter(root);
  writer.addDirectory('.', { mode: 0o755, uid: 0, gid: 0, mtime: { seconds: 0, nanoseconds: 0 } });
  await addRuntime(writer, findNode(undefined, []));
  writeFileSync(join(root, '../root.mtree'), formatMtree(writer.finish()));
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

it("the boot pack has all of it but a gap, which lies in ICU's data", { timeout: 120_000 }, async () => {
  await writeBootPack(join(root, '..'), new AbortController().signal);
  const pack = execFileSync('zstd', ['-dc', join(root, '../boot.pack')], { maxBuffer: 1 << 30 });
  const lines = pack.toString('latin1', 0, pack.indexOf('\n\n')).split('\n');
  const [, , offset = 0, bytes = 0] = lines[0]?.split(' ').map(Number) ?? [];
  const program = readFileSync(`${root}${runtimePrograms}/node`);
  const expected = Buffer.concat([program.subarray(0, offset), program.subarray(offset + bytes)]);
  expect(
    pack
      .subarray(pack.indexOf('\n\n') + 2)
      .subarray(0, expected.length)
      .equals(expected),
  ).toBe(true);
  const symbols = execFileSync('readelf', ['-W', '--dyn-syms', process.execPath], {
    encoding: 'utf8',
    maxBuffer: 1 << 26,
  });
  const [, address = '', size = ''] = /(\w+) +(\w+) OBJECT .* icudt\d+_dat$/m.exec(symbols) ?? [];
  expect(offset).toBeGreaterThanOrEqual(Number(`0x${address}`));
  expect(offset + bytes).toBeLessThanOrEqual(Number(`0x${address}`) + Number(size));
  expect(bytes).toBeGreaterThan(Number(size) * 0.9);
});

it('it has Temporal, looks up hosts, and calls the C library through koffi', () => {
  expect(node('-p', "Temporal.PlainDate.from('2028-02-01').daysInMonth")).toBe('29');
  expect(node('-e', "dns.lookup('server', (error, address) => console.log(error ?? address))")).toBe('10.11.0.1');
  expect(node('-p', "require('/koffi.node').load('libc.so.6').func('int abs(int)')(-7)")).toBe('7');
});
