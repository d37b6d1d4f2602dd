// A user who has lost a lock on a node cannot change shared paths there, as libnfs sees it. Needs root.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { locksJournal, lostLocksJournal } from '../../../../src/config/directory.ts';
import { addresses, type Pc, WiredRoom } from '../../support/wired-room.ts';

const room = new WiredRoom('fen');
afterAll(() => room.remove());

it('a fence outlasts the server, and covers only writes of that user on that node', async () => {
  await room.build();
  const lost = { kind: 'lost', client: addresses.n1, via: 'wide/tcp', svid: 1, uid: 1001, state: 3, file: '1/1/1' };
  writeFileSync(lostLocksJournal(room.directory), `${JSON.stringify({ ...lost, start: '0', end: '9' })}\n`);
  await room.serve();
  for (const pc of ['n1', 'n2'] as const) await room.lease(pc);
  const write = (pc: Pc, uid: number) =>
    room.nfs(pc, `nfs-cp ${join(room.top, 'resolv.conf')} URL/home/${pc}-${uid}`, uid);
  expect(await write('n1', 1001)).toContain('NFS3ERR_IO');
  expect(await write('n1', 1002)).toContain('status 0');
  expect(await write('n2', 1001)).toContain('status 0');
  expect(await room.nfs('n1', 'nfs-cat URL/home/n2-1001', 1001)).toContain('nameserver');
  expect(await room.farm('status')).toMatch(/^n1: uid 1001 is fenced, .*\n +have the user log out/m);
});

it("a former holder's writes wait until it has heard of the restart, and its reads do not", async () => {
  await room.stop();
  const holder = { client: addresses.n2, server: '10.11.0.1', holds: false };
  writeFileSync(locksJournal(room.directory), `${JSON.stringify(holder)}\n`);
  await room.serve();
  const write = (pc: Pc) => room.nfs(pc, `nfs-cp ${join(room.top, 'resolv.conf')} URL/home/late-${pc}`, 1002);
  expect(await write('n2')).toContain('NFS3ERR_JUKEBOX');
  expect(await write('n1')).toContain('status 0');
  expect(await room.nfs('n2', 'nfs-cat URL/home/late-n1', 1002)).toContain('nameserver');
});
