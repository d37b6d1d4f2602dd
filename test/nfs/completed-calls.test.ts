// Tests calls that a killed server executed and the client retransmits to its successor.
import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { silentLog } from '../../src/base/log.ts';
import { CompletedCalls } from '../../src/nfs/completed-calls.ts';
import { statusNumbers as nfs } from '../../src/nfs/status.ts';
import { MemoryTree } from '../support/memory-tree.ts';
import { loopback } from '../support/nfs-farm.ts';
import { nfsFixture } from '../support/nfs-fixture.ts';
import { Nfs3Client } from '../support/nfs3-client.ts';

let folder: string;
let path: string;
const opened: CompletedCalls[] = [];

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'done-calls-'));
  path = join(folder, 'done');
});

afterEach(() => {
  for (const calls of opened.splice(0)) calls.close();
  rmSync(folder, { recursive: true });
});

function open(log = silentLog): CompletedCalls {
  const calls = new CompletedCalls(path, log);
  opened.push(calls);
  return calls;
}

/**
 * A tree with file `f` and directory `d`, and a client whose calls are each executed by one server and replied to by
 * the next.
 */
async function killedAtEachCall() {
  const tree = new MemoryTree();
  const { client: plain, root } = nfsFixture(tree);
  const file = (await plain.create(root, 'f')).handle!;
  await plain.mkdir(root, 'd');
  const client = new Nfs3Client(async (message) => {
    await nfsFixture(tree, undefined, open()).exchange(message);
    return nfsFixture(tree, undefined, open()).exchange(message);
  });
  return { client, root, file };
}

type Environment = Awaited<ReturnType<typeof killedAtEachCall>>;

test.each<[string, (environment: Environment) => Promise<{ status: number }>, number]>([
  ['CREATE', ({ client, root }) => client.create(root, 'x', {}, 'guarded'), nfs.EXIST],
  ['MKDIR', ({ client, root }) => client.mkdir(root, 'x'), nfs.EXIST],
  ['SYMLINK', ({ client, root }) => client.symlink(root, 'x', 'f'), nfs.EXIST],
  ['MKNOD', ({ client, root }) => client.mknod(root, 'x', 7), nfs.EXIST],
  ['LINK', ({ client, root, file }) => client.link(file, root, 'x'), nfs.EXIST],
  ['REMOVE', ({ client, root }) => client.remove(root, 'f'), nfs.NOENT],
  ['RMDIR', ({ client, root }) => client.rmdir(root, 'd'), nfs.NOENT],
  ['RENAME', ({ client, root }) => client.rename(root, 'f', root, 'x'), nfs.NOENT],
])('%s succeeds when retransmitted, and a new call of the same kind fails both times', async (_, call, refusal) => {
  const environment = await killedAtEachCall();
  expect((await call(environment)).status).toBe(nfs.OK);
  expect((await call(environment)).status).toBe(refusal);
});

test('the file stays small, and each server continues after the newest line', () => {
  const call = (xid: number) => ({ client: loopback, callKey: `${xid}/120/4294967295` });
  const first = open();
  for (let xid = 0; xid < 5000; xid++) first.record(call(xid));
  open().record(call(5000));
  const third = open();
  expect([0, 904, 905, 4999, 5000].map((xid) => third.has(call(xid)))).toEqual([false, false, true, true, true]);
  expect(statSync(path).size).toBe(256 * 1024);
});

test('a corrupt file is overwritten, and a failure to open it is logged once', () => {
  const call = { client: loopback, callKey: '1/2/3' };
  writeFileSync(path, Buffer.alloc(1000, 0xff));
  open().record(call);
  expect(open().has(call)).toBe(true);
  path = folder;
  const events: string[] = [];
  open((_level, event) => events.push(event)).record(call);
  expect(events).toEqual(['nfs.unnoted']);
});
