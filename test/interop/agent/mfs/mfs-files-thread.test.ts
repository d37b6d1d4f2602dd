// Tests the thread that serves a node's files: start on demand, exit when idle, and failures.
import { appendFileSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import { ThreadedFiles } from '../../../../src/agent/mfs/files-thread.ts';
import type { LocalFiles } from '../../../../src/agent/mfs/local-files.ts';
import { ipv4 } from '../../../../src/base/addresses.ts';
import { handleBytes } from '../../../../src/protocols/nfs/handles.ts';
import { attributeBytes } from '../../../../src/protocols/nfs/v3/attributes.ts';
import { encodeCall } from '../../../support/rpc-client.ts';

const handleAndAttributes = handleBytes + attributeBytes;
const nobody = ipv4('127.0.0.1');
const getattr = encodeCall({ xid: 7, program: 100_003, version: 3, procedure: 0 });

let scratch: string;
let files: LocalFiles | undefined;
const events: string[] = [];
beforeAll(async () => {
  scratch = mkdtempSync(join(tmpdir(), 'farm-mfs-thread-'));
  mkdirSync(join(scratch, 'top'));
  const contents = "import { serveFilesThread } from './files-thread.ts';\nserveFilesThread();\n";
  const resolveDir = fileURLToPath(new URL('../../../../src/agent/mfs', import.meta.url));
  await build({
    stdin: { contents, resolveDir },
    outfile: join(scratch, 'thread.mjs'),
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node26',
  });
});
afterEach(async () => {
  await files?.close();
  files = undefined;
  events.length = 0;
});
afterAll(() => rmSync(scratch, { recursive: true }));

function start(idle?: number): LocalFiles {
  const options = { node: 1, top: join(scratch, 'top'), state: join(scratch, 'numbers') };
  files = new ThreadedFiles(join(scratch, 'thread.mjs'), options, (_level, event) => events.push(event), idle);
  return files;
}

/** Counts worker threads by their message ports. */
const threads = () => process.getActiveResourcesInfo().filter((kind) => kind === 'MessagePort').length;

test('no thread runs before the first call', async () => {
  const before = threads();
  await start().close();
  expect(threads()).toBe(before);
});

test('the thread starts on demand, exits when idle, and serves the same handles after restarting', async () => {
  const before = threads();
  const thread = start(50);
  const root = await thread.root(false);
  expect(root.length).toBe(handleAndAttributes);
  await vi.waitUntil(() => threads() === before, { timeout: 5000 });
  expect((await thread.root(false)).subarray(0, handleBytes)).toEqual(root.subarray(0, handleBytes));
  expect((await thread.answer(nobody, getattr)).readUInt32BE(0)).toBe(7);
  expect(events).toEqual([]);
});

test('a call that arrives during thread shutdown is handled by the next thread', async () => {
  const thread = start(1);
  for (let count = 0; count < 5; count += 1) {
    await thread.root(false);
    await new Promise((resolve) => setImmediate(resolve));
  }
  const all = await Promise.all(Array.from({ length: 20 }, () => thread.root(true)));
  expect(new Set(all.map(({ length }) => length))).toEqual(new Set([handleAndAttributes]));
});

test('a failure to start is returned to the caller and logged once, without looping', async () => {
  files = new ThreadedFiles(join(scratch, 'absent.mjs'), { node: 1, top: scratch, state: scratch }, (_level, event) =>
    events.push(event),
  );
  await expect(files.root(false)).rejects.toMatchObject({ code: 'mfs.fault' });
  await expect(files.root(false)).rejects.toMatchObject({
    code: 'mfs.fault',
    message: expect.stringContaining('is restarting'),
  });
  expect(events).toEqual(['mfs.thread']);
});

test('calls after `close` are refused', async () => {
  const thread = start();
  await thread.root(false);
  await thread.close();
  await expect(thread.root(false)).rejects.toMatchObject({ code: 'mfs.fault' });
});

test('the thread can number more objects than fit in its heap, even after a restart', {
  timeout: 120_000,
}, async () => {
  await start().root(false);
  await files?.close();
  const first = 1000;
  const lines = Array.from(
    { length: 400_000 },
    (_, index) => `{"object":[${first + index},"${index}.0","file",1,"file-${index}"]}\n`,
  );
  appendFileSync(join(scratch, 'numbers', '0', 'ids'), lines.join(''));
  expect((await start().root(false)).length).toBe(handleAndAttributes);
  expect(events).toEqual([]);
});
