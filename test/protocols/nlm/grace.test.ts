// Locks across a restart of a slow server, or with a slow client: the length of the grace period, and late reclaims.
import { beforeEach, describe, expect, it } from 'vitest';
import type { Ipv4 } from '../../../src/base/addresses.ts';
import { ByteReader, ByteWriter } from '../../../src/base/bytes.ts';
import { NotReady } from '../../../src/base/disk/waiting-call.ts';
import { gracePeriodMs } from '../../../src/protocols/nlm/grace.ts';
import { nlmProcedures } from '../../../src/protocols/nlm/nlm.ts';
import { nlm } from '../../../src/protocols/nlm/procedures.ts';
import { readStatusResult } from '../../../src/protocols/nlm/results.ts';
import { maxUnnotifiedWaitMs, reclaimPauseMs } from '../../../src/protocols/nlm/unaware-clients.ts';
import { LockFixture, one, server, two, wantedLock } from '../../support/lock-fixture.ts';
import { writeLockArguments } from '../../support/nlm-client-codec.ts';
import { settle } from '../../support/virtual-timers.ts';

const reclaim = { reclaim: true } as const;
const fileB = { handle: Buffer.from('file b') };
const hourMs = 3_600_000;

let locks: LockFixture;

beforeEach(async () => {
  locks = new LockFixture();
  locks.uid = 1001;
  expect(await locks.lock(one, 1)).toBe('GRANTED');
  expect(await locks.lock(two, 1, fileB)).toBe('GRANTED');
});

const logged = (name: string) => locks.events.filter(({ event }) => event === name).map(({ fields }) => fields);
const isGraceOver = (): boolean => logged('nlm.grace-over').length > 0;
const isFenced = (): boolean => locks.service.isFenced(locks.caller(one), 'file z');

/** Returns a function that sends LOCK through the RPC program, which lets calls wait for a disk. */
function rpcLock(): (client: Ipv4, isReclaim: boolean) => Promise<string> {
  const procedures = nlm(locks.service, locks.dependencies, server).versions.get(4);
  return async (client, isReclaim) => {
    const call = new ByteWriter();
    const reply = new ByteWriter();
    const args = { cookie: Buffer.alloc(0), block: false, exclusive: true, state: 1, lock: wantedLock(1, {}) };
    writeLockArguments(call, 4, { ...args, reclaim: isReclaim });
    const body = await procedures?.[nlmProcedures.LOCK]?.run(locks.caller(client), new ByteReader(call.bytes()));
    body?.encode(reply);
    return readStatusResult(new ByteReader(reply.bytes())).status;
  };
}

/** Makes all calls wait, as for a tree whose journal is being read. */
function stallDisk(milliseconds: number): void {
  const { promise, resolve } = deferred();
  locks.permit = () => {
    throw new NotReady(promise);
  };
  locks.timers.after(milliseconds, () => {
    locks.permit = () => 'yes';
    resolve();
  });
}

function deferred(): { readonly promise: Promise<void>; readonly resolve: () => void } {
  let resolve = (): void => {};
  const promise = new Promise<void>((done) => {
    resolve = done;
  });
  return { promise, resolve };
}

describe('the grace period', () => {
  it('lasts while the holders wait for a disk, so that a rival who was first does not get the lock', async () => {
    locks.restart();
    stallDisk(2 * gracePeriodMs);
    const lock = rpcLock();
    const replies = Promise.all([lock(two, false), lock(one, true)]);
    await locks.timers.pass(2 * gracePeriodMs);
    expect(await replies).toEqual(['DENIED_GRACE_PERIOD', 'GRANTED']);
    await locks.timers.pass(20_000);
    expect(await lock(two, false)).toBe('DENIED');
  });

  it('ends on time if each call waits only briefly', async () => {
    locks.restart();
    const lock = rpcLock();
    for (let waited = 0; waited < gracePeriodMs; waited += 2000) {
      stallDisk(2000);
      void lock(two, false);
      await locks.timers.pass(2000);
    }
    expect(isGraceOver()).toBe(true);
  });

  it('ends after five minutes if a disk hangs', async () => {
    locks.restart();
    stallDisk(hourMs);
    void rpcLock()(one, true);
    await locks.timers.pass(295_000);
    expect(isGraceOver()).toBe(false);
    await locks.timers.pass(5000);
    expect(isGraceOver()).toBe(true);
  });

  it('lasts while reclaims keep coming', async () => {
    locks.restart();
    for (let number = 0; number < 10; number++) {
      await locks.timers.pass(14_000);
      expect(await locks.lock(two, 1)).toBe('DENIED_GRACE_PERIOD');
      expect(await locks.lock(one, 1, { offset: BigInt(20 * number), ...reclaim })).toBe('GRANTED');
    }
  });

  it('begins only when the server listens', async () => {
    locks.listensAtOnce = false;
    locks.restart();
    await locks.timers.pass(hourMs);
    locks.service.onListening();
    await locks.timers.pass(gracePeriodMs - 1);
    expect(isGraceOver()).toBe(false);
    await locks.timers.pass(1);
    expect(isGraceOver()).toBe(true);
  });

  it('leaves time to a holder that is back at its very end', async () => {
    locks.reacts(one, 'unreachable');
    locks.restart();
    await locks.timers.pass(gracePeriodMs - 1000);
    locks.reacts(one, 'GRANTED');
    locks.service.renew(one);
    await locks.timers.pass(15_000);
    expect(logged('nlm.notified')).toContainEqual({ client: one });
    expect(isGraceOver()).toBe(false);
  });
});

describe('a reclaim after the grace period', () => {
  beforeEach(async () => {
    locks.restart();
    await locks.timers.pass(hourMs);
  });

  it('is granted if no other client has locked the file, and survives the next restart', async () => {
    await locks.lock(two, 1, fileB);
    await locks.lock(one, 2, { offset: 100n });
    expect(await locks.lock(one, 1, reclaim)).toBe('GRANTED');
    expect(await locks.lock(two, 1)).toBe('DENIED');
    locks.restart();
    expect(await locks.lock(one, 1, reclaim)).toBe('GRANTED');
    expect(isFenced()).toBe(false);
  });

  it('is granted beside shared locks if it is shared', async () => {
    await locks.lock(two, 1, { exclusive: false });
    expect(await locks.lock(one, 1, { exclusive: false, ...reclaim })).toBe('GRANTED');
  });

  it('is granted again if it is repeated while a rival waits', async () => {
    await locks.lock(one, 1, reclaim);
    expect(await locks.lock(two, 1, { block: true })).toBe('BLOCKED');
    expect(await locks.lock(one, 1, reclaim)).toBe('GRANTED');
    expect(isFenced()).toBe(false);
  });

  it.for(['holds', 'has held'])('fences its user until he unlocks, if a rival %s the lock', async (tense) => {
    await locks.lock(two, 1);
    if (tense === 'has held') locks.unlock(two, 1);
    expect(await locks.lock(one, 1, reclaim)).toBe('DENIED');
    expect(await locks.lock(one, 1, reclaim)).toBe('DENIED_NOLOCKS');
    expect(logged('nlm.unreclaimed')).toEqual([{ client: one, uid: 1001 }]);
    locks.lostDisk.cutPower();
    locks.restart();
    expect(isFenced()).toBe(true);
    await locks.timers.pass(gracePeriodMs);
    locks.unlock(one, 1);
    expect(isFenced()).toBe(false);
  });

  it('is granted after another restart if nobody has locked anything in between', async () => {
    locks.restart();
    expect(await locks.lock(one, 1, reclaim)).toBe('GRANTED');
  });

  it.for([true, false])('leaves an exclusive lock if a change of kind overtook it (upgrade: %s)', async (isUpgrade) => {
    await locks.lock(two, 1);
    locks.unlock(two, 1);
    await locks.lock(one, 5, { exclusive: isUpgrade });
    expect(await locks.lock(one, 5, { exclusive: !isUpgrade, ...reclaim })).toBe('GRANTED');
    expect(await locks.lock(two, 1, { exclusive: false })).toBe('DENIED');
  });

  it('fences its user if the server cannot record the lock, nor the fence', async () => {
    await locks.lock(two, 1, fileB);
    locks.disk.isFull = true;
    locks.lostDisk.isFull = true;
    expect(await locks.lock(one, 1, reclaim)).toBe('DENIED_NOLOCKS');
    expect(isFenced()).toBe(true);
    expect(logged('nlm.unkept')).toHaveLength(2);
  });

  it('still gets the other locks of a fenced user', async () => {
    await locks.lock(two, 1);
    await locks.lock(one, 1, reclaim);
    expect(await locks.lock(one, 2, { ...fileB, ...reclaim })).toBe('GRANTED');
  });

  it('is denied once the server has forgotten which files were locked', async () => {
    for (let number = 0; number <= 16_384; number++) {
      const file = { handle: Buffer.from(`file ${number}`) };
      await locks.lock(two, 1, file);
      locks.unlock(two, 1, file);
    }
    expect(await locks.lock(one, 1, reclaim)).toBe('DENIED');
    expect(isFenced()).toBe(true);
  });
});

describe('a reclaim', () => {
  it.for([
    ['denied', true],
    ['read-only', true],
    ['stale', false],
  ] as const)('of a file that is now %s fences its user: %s', async ([permit, fences]) => {
    locks.restart();
    locks.permit = () => permit;
    expect(await locks.lock(one, 1, reclaim)).not.toBe('GRANTED');
    expect(isFenced()).toBe(fences);
  });

  it('is granted while the disk is missing, where a new lock waits or fails', async () => {
    locks.restart();
    locks.permit = () => 'unreadable';
    expect(await locks.lock(one, 1, reclaim)).toBe('GRANTED');
    await locks.timers.pass(gracePeriodMs);
    expect(await locks.lock(two, 1, { offset: 100n })).toBe('FAILED');
    expect(await locks.lock(two, 1, { block: true })).toBe('DENIED_GRACE_PERIOD');
    locks.permit = () => 'yes';
    expect(await locks.lock(two, 1)).toBe('DENIED');
  });

  it('that has waited for a disk while its node rebooted neither locks nor fences', async () => {
    locks.restart();
    stallDisk(hourMs);
    const reply = rpcLock()(one, true);
    locks.service.release(one, 'it boots');
    await locks.timers.pass(hourMs);
    expect(await reply).toBe('DENIED');
    expect(isFenced()).toBe(false);
    expect(await locks.lock(two, 1)).toBe('GRANTED');
  });
});

describe('a holder that could not be notified', () => {
  beforeEach(async () => {
    locks.reacts(one, 'unreachable');
    locks.restart();
    await locks.timers.pass(hourMs);
  });

  it('is notified at its first call', async () => {
    locks.reacts(one, 'GRANTED');
    locks.service.renew(one);
    await settle();
    expect(logged('nlm.notified')).toContainEqual({ client: one });
    expect(await locks.lock(one, 1, reclaim)).toBe('GRANTED');
  });

  it('is notified although it was away again after a call, with one warning', async () => {
    locks.service.renew(one);
    await locks.timers.pass(hourMs);
    locks.reacts(one, 'GRANTED');
    locks.service.renew(one);
    await settle();
    expect(logged('nlm.notified')).toContainEqual({ client: one });
    expect(logged('nlm.unnotified')).toHaveLength(1);
  });

  it('gets about one notification a minute if it keeps calling and never answers', async () => {
    const before = locks.sentTo(one).length;
    for (let seconds = 0; seconds < 3600; seconds += 5) {
      locks.service.renew(one);
      await locks.timers.pass(5000);
    }
    expect(locks.sentTo(one).length - before).toBeLessThan(90);
  });

  it('is notified after the next restart, and fenced since a rival has had the lock', async () => {
    await locks.lock(two, 1);
    locks.unlock(two, 1);
    await settle();
    locks.reacts(one, 'GRANTED');
    locks.restart();
    expect(locks.sentTo(one)).toEqual(['NOTIFY']);
    expect(await locks.lock(one, 1, reclaim)).toBe('DENIED');
    expect(isFenced()).toBe(true);
  });

  it('is notified after the next restart, although it has taken and released another lock', async () => {
    expect(await locks.lock(one, 2, fileB)).toBe('GRANTED');
    locks.unlock(one, 2, fileB);
    await locks.timers.pass(hourMs);
    locks.reacts(one, 'GRANTED');
    locks.restart();
    expect(locks.sentTo(one)).toEqual(['NOTIFY']);
  });

  /** Makes the node write every five seconds, as Linux does. Returns how long its writes had to wait. */
  async function writeDelayMs(): Promise<number> {
    let waitedMs = 0;
    for (; waitedMs < hourMs && locks.service.delaysWrite(one); waitedMs += 5000) {
      locks.service.renew(one);
      await locks.timers.pass(5000);
    }
    return waitedMs;
  }

  it('writes at once if no other node has taken a lock', async () => {
    await locks.lock(one, 2, fileB);
    expect(await writeDelayMs()).toBe(0);
  });

  it('cannot write until its reclaims have ended, if another node has taken a lock', async () => {
    await locks.lock(two, 1);
    expect([one, two].map((client) => locks.service.delaysWrite(client))).toEqual([true, false]);
    await locks.timers.pass(hourMs);
    expect(locks.service.delaysWrite(one)).toBe(true);
    locks.reacts(one, 'GRANTED');
    locks.service.renew(one);
    await locks.timers.pass(reclaimPauseMs - 1000);
    expect(await locks.lock(one, 2, { ...reclaim, ...fileB })).toBe('GRANTED');
    await locks.timers.pass(reclaimPauseMs - 1000);
    expect(locks.service.delaysWrite(one)).toBe(true);
    expect(await locks.lock(one, 1, reclaim)).toBe('DENIED');
    expect([await writeDelayMs(), isFenced()]).toEqual([reclaimPauseMs, true]);
  });

  it('cannot write at first after the next restart either', async () => {
    await locks.lock(two, 1);
    await settle();
    locks.reacts(one, 'GRANTED');
    locks.restart();
    await settle();
    expect(await writeDelayMs()).toBe(reclaimPauseMs);
  });

  it('writes again if it never answers', async () => {
    await locks.lock(two, 1);
    expect(await writeDelayMs()).toBe(maxUnnotifiedWaitMs);
  });

  it('writes at once after it has booted', async () => {
    await locks.lock(two, 1);
    locks.service.release(one, 'it boots');
    expect(await writeDelayMs()).toBe(0);
  });

  it('is forgotten when it boots', async () => {
    locks.service.release(one, 'it boots');
    await settle();
    locks.restart();
    expect(locks.sentTo(one)).toEqual([]);
  });
});
