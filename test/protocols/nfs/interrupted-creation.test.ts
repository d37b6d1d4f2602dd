// Tests the retransmission of a call whose server crashed after creating the object and before setting its attributes.
import { chmodSync, chownSync, linkSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { silentLog } from '../../../src/base/log.ts';
import { CompletedCalls } from '../../../src/protocols/nfs/completed-calls.ts';
import { statusNumbers as nfs } from '../../../src/protocols/nfs/status.ts';
import { needs } from '../../support/needs.ts';
import { type NfsFixture, nfsFixture } from '../../support/nfs-fixture.ts';
import { Nfs3Client } from '../../support/nfs3-client.ts';
import { openDiskFixture } from '../../vfs/disk/fixture.ts';

type Creation = (client: Nfs3Client, root: Buffer) => Promise<{ status: number }>;
type Meanwhile = (path: string, server: NfsFixture) => unknown;

const user = { uid: 1000, gid: 100 };
const guarded: Creation = (client, root) => client.create(root, 'x', { mode: 0o464 }, 'guarded');
const exclusive: Creation = (client, root) => client.createExclusive(root, 'x', Buffer.from('verifier'));
const mkdir: Creation = (client, root) => client.mkdir(root, 'x', { mode: 0o575 });

async function retransmitted(creation: Creation, meanwhile?: Meanwhile) {
  const disk = openDiskFixture();
  onTestFinished(disk.end);
  chmodSync(disk.directory, 0o777);
  const path = join(disk.directory, 'x');
  const start = () => {
    const calls = new CompletedCalls(join(disk.outside, 'done'), silentLog);
    onTestFinished(() => calls.close());
    return nfsFixture(disk.tree, undefined, calls);
  };
  const crashed = start();
  const client = new Nfs3Client(async (message) => {
    await crashed.exchange(message);
    chownSync(path, 0, 0);
    chmodSync(path, 0o700);
    utimesSync(path, 1, 1);
    await disk.restart(false);
    const next = start();
    await meanwhile?.(path, next);
    return next.exchange(message);
  }, user);
  const { status } = await creation(client, crashed.root);
  const { uid, gid, mode } = statSync(path);
  return { status, uid, gid, mode: mode & 0o7777 };
}

describe('a retransmission', needs('root'), () => {
  test.each([
    ['CREATE', guarded, 0o464],
    ['an exclusive CREATE', exclusive, 0o600],
    ['MKDIR', mkdir, 0o575],
  ])('of %s sets the owner and the mode', async (_, creation, mode) => {
    const finished = { status: nfs.OK, ...user, mode };
    expect(await retransmitted(creation)).toEqual(finished);
    expect(await retransmitted(creation, (path) => chownSync(path, user.uid, user.gid))).toEqual(finished);
  });

  test.each<[string, Meanwhile]>([
    ['has data', (path) => writeFileSync(path, 'data')],
    ['has another name', (path) => linkSync(path, `${path}2`)],
    ['belongs to another user', (path) => chownSync(path, 1001, 0)],
    ['is in a directory that the user cannot change', (path) => chmodSync(join(path, '..'), 0o755)],
    ['the sticky bit protects', (path) => chmodSync(join(path, '..'), 0o1777)],
    [
      'root has created since',
      (_, { client, root }) => client.remove(root, 'x').then(() => client.create(root, 'x', { mode: 0o700 })),
    ],
  ])('does not take a file that %s', async (_, meanwhile) => {
    expect(await retransmitted(guarded, meanwhile)).toMatchObject({ gid: 0, mode: 0o700 });
    expect(await retransmitted(exclusive, meanwhile)).toMatchObject({ status: nfs.EXIST, gid: 0, mode: 0o700 });
  });

  test('does not take a directory that has entries', async () => {
    expect(await retransmitted(mkdir, (path) => writeFileSync(join(path, 'f'), ''))).toMatchObject({
      uid: 0,
      mode: 0o700,
    });
  });
});
