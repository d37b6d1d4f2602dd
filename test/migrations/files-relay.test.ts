// Tests the built relay through which a running agent of 0.6.0 serves its files.
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { ThreadedFiles } from '../../src/agent/mfs/files-thread.ts';
import { ipv4 } from '../../src/base/addresses.ts';
import { agentDirectory } from '../../src/cli/package.ts';
import { encodeCall } from '../support/rpc-client.ts';

let scratch: string;
beforeEach(() => {
  scratch = mkdtempSync(join(tmpdir(), 'farm-files-relay-'));
  for (const name of ['top', 'runtime/bin']) mkdirSync(join(scratch, name), { recursive: true });
  for (const name of ['farm-files.cjs', 'farm-mfs.cjs']) copyFileSync(join(agentDirectory, name), join(scratch, name));
});
afterEach(() => rmSync(scratch, { recursive: true }));

function start(program: string): ThreadedFiles {
  const options = { node: 1, top: join(scratch, 'top'), state: join(scratch, 'numbers') };
  return new ThreadedFiles(join(scratch, program), options, () => {});
}

test("the relay answers from the runtime's Node.js, with handles that the next agent serves too", async () => {
  symlinkSync(process.execPath, join(scratch, 'runtime/bin/node'));
  const relayed = start('farm-files.cjs');
  const call = encodeCall({ xid: 7, program: 100_003, version: 3, procedure: 0 });
  const [root, reply] = await Promise.all([relayed.root(false), relayed.answer(ipv4('127.0.0.1'), call)]);
  await relayed.close();
  expect(reply.readUInt32BE(0)).toBe(7);
  const direct = start('farm-mfs.cjs');
  expect(await direct.root(false)).toEqual(root);
  await direct.close();
});

test('a call fails instead of hanging if the node has no such Node.js', async () => {
  const relayed = start('farm-files.cjs');
  await expect(relayed.root(false)).rejects.toMatchObject({ code: 'mfs.fault' });
  await relayed.close();
});
