// What keeps a node or a user from working shows in farm status and doctor until its cause ends. Needs root.
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { storeNotices } from '../../../src/overlays/managed/notices.ts';
import { statusNumbers } from '../../../src/protocols/nfs/status.ts';
import type { Nfs3Client } from '../../support/nfs3-client.ts';
import { MountingFarm } from '../support/mounting-farm.ts';

vi.setConfig({ testTimeout: 180_000, hookTimeout: 120_000 });

const { OK, DQUOT, NOSPC, ROFS } = statusNumbers;
const none = Buffer.alloc(0);
const farm = new MountingFarm();
let home: Buffer;
let root: Buffer;

beforeAll(async () => {
  await farm.build(['reserve: 20m', 'users: { ann: { uid: 1500, quota: 256k } }'], ', quota: 256k');
  await farm.sh('disk homes; chmod 1777 homes; mount --bind homes lab/shared/home');
  await farm.serve();
  root = (await farm.nfs.mount(farm.bootPath)).handle ?? none;
  home = (await farm.nfs.mount('/home')).handle ?? none;
});
afterAll(() => farm.remove());

/** Writes the file `large` until that is refused, and returns the status. */
async function fill(client: Nfs3Client, directory: Buffer): Promise<number> {
  const { handle = none, status: created } = await client.create(directory, 'large', { mode: 0o644 });
  const block = Buffer.alloc(100_000, 1);
  let status = created;
  for (let index = 0; index < 400 && status === OK; index += 1)
    ({ status } = await client.write(handle, index * block.length, block));
  return status;
}

it("a node's full quota shows in status and doctor until it has room", async () => {
  expect(await fill(farm.nfs, root)).toBe(DQUOT);
  expect(await farm.problem(/^n1: its quota of 256k is full/)).toMatchObject({ check: 'quota', nodes: ['n1'] });
  expect(await farm.sh('farm status')).toMatch(/^n1: its quota .*\n .*farm node set n1 quota=SIZE$/m);
  expect(await farm.sh('farm status')).toContain('/.farm-discarded');
  expect(await farm.sh('farm doctor || true')).toMatch(/^warn +quota +n1: its quota of 256k is full/m);
  await farm.nfs.remove(root, 'large');
  await farm.expectNoProblems();
});

it('the status stops asking for a restart as soon as the node has booted', async () => {
  const { handle: etc = none } = await farm.nfs.lookup(root, 'etc');
  expect((await farm.nfs.create(etc, 'gshadow', { mode: 0o600 })).status).toBe(OK);
  await farm.sh('farm private revert n1 /etc/gshadow');
  expect(await farm.sh('farm status')).toContain('waits for a restart');
  await farm.nfs.mount(farm.bootPath);
  // The regular look at running nodes' trees comes only after a minute.
  await expect.poll(() => farm.sh('farm status'), { timeout: 40_000 }).not.toContain('waits for a restart');
});

it("a user's full quota names the user only to the administrator", async () => {
  const ann = farm.nfs.as({ uid: 1500, gid: 1500 });
  expect(await fill(ann, home)).toBe(DQUOT);
  await farm.problem(/^ann cannot save files in \/home, because the quota of 256k is full/);
  const anonymous = await farm.sh('curl -s --noproxy "*" http://10.11.0.1/status');
  expect(anonymous).toContain('a user cannot save files in /home');
  expect(anonymous).not.toMatch(/\bann\b/);
  await ann.remove(home, 'large');
  await farm.expectNoProblems();
});

it('the reserve shows until space is freed, even if the server restarts', async () => {
  expect(await fill(farm.nfs, home)).toBe(NOSPC);
  await farm.problem(/^the disk with shared\/home is full up to its reserve of 20m/);
  await farm.stop();
  await farm.sh('sed -i "s/reserve: 20m/reserve: 21m/" lab/farm.yaml');
  await farm.serve();
  await farm.problem(/^the disk with shared\/home is full up to its reserve of 21m/);
  await farm.nfs.remove(home, 'large');
  await farm.expectNoProblems();
});

it('a read-only disk shows until it can be written again', async () => {
  await expect.poll(() => farm.sh('mount -o remount,ro homes'), { timeout: 60_000, interval: 200 }).toBe('');
  expect((await farm.nfs.mkdir(home, 'new')).status).toBe(ROFS);
  await farm.problem(/^the disk with shared\/home has become read-only/);
  await farm.sh('mount -o remount,rw homes');
  await farm.expectNoProblems();
});

it("a node's notices show as text, only to the administrator, and once in doctor", async () => {
  await storeNotices(farm.directory, 'n1', [{ message: 'sshd refuses \u001b[2Jkeys', hint: 'repair them' }]);
  expect(await farm.problem(/^n1: sshd refuses \?\[2Jkeys$/)).toMatchObject({ hint: 'repair them', isUrgent: true });
  expect((await farm.sh('farm doctor || true')).match(/sshd refuses/g)).toHaveLength(1);
  const anonymous = await farm.sh('curl -s --noproxy "*" http://10.11.0.1/status');
  expect(anonymous).toContain('n1: its own files need attention');
  expect(anonymous).not.toMatch(/sshd refuses|repair them/);
  await storeNotices(farm.directory, 'n1', []);
  await farm.expectNoProblems();
});
