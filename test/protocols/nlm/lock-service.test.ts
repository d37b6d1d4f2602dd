// Tests blocking locks, restarts and persistence in the lock service, with a virtual clock and fake clients.
import { describe, expect, test } from 'vitest';
import { gracePeriodMs } from '../../../src/protocols/nlm/grace.ts';
import { defaultLockLimits } from '../../../src/protocols/nlm/lock.ts';
import { shareBits } from '../../../src/protocols/nlm/nlm.ts';
import { LockFixture, one, server, two } from '../../support/lock-fixture.ts';
import { settle } from '../../support/virtual-timers.ts';

const waits = { block: true } as const;

/** Sets up client one holding a lock and client two waiting for it. */
async function contended(): Promise<LockFixture> {
  const environment = new LockFixture();
  expect(await environment.lock(one, 1)).toBe('GRANTED');
  expect(await environment.lock(two, 1, waits)).toBe('BLOCKED');
  return environment;
}

describe('refusals', () => {
  test.each([
    ['a handle that we never gave', { handle: Buffer.from('forged') }, 'STALE_FH'],
    ['an offset that no file has', { offset: 2n ** 63n }, 'FBIG'],
  ])('%s', async (_, lock, status) => {
    const environment = new LockFixture();
    expect(await environment.lock(one, 1, lock)).toBe(status);
    expect(environment.unlock(one, 1, lock)).toBe(status);
    expect(environment.cancel(one, 1, lock)).toBe(status);
    expect(environment.test(one, 1, lock)).toBe(status);
  });

  test('handles of a client that may not mount anything are stale', async () => {
    const environment = new LockFixture();
    expect(await environment.lock(server, 1)).toBe('STALE_FH');
  });

  test.each([
    ['stale', 'STALE_FH'],
    ['denied', 'FAILED'],
    ['read-only', 'ROFS'],
  ] as const)('%s files cannot be locked, but their existing locks can be released', async (permit, status) => {
    const environment = new LockFixture();
    await environment.lock(one, 1);
    environment.permit = () => permit;
    expect(await environment.lock(one, 1)).toBe(status);
    expect(environment.test(one, 1)).toBe(status);
    expect(environment.unlock(one, 1)).toBe('GRANTED');
    environment.permit = () => 'yes';
    expect(await environment.lock(two, 1)).toBe('GRANTED');
  });

  test('a client at its limit gets DENIED_NOLOCKS, and that is logged', async () => {
    const environment = new LockFixture({ limits: { ...defaultLockLimits, perClient: 1 } });
    await environment.lock(one, 1);
    expect(await environment.lock(one, 1, { offset: 100n })).toBe('DENIED_NOLOCKS');
    expect(environment.events.at(-1)).toMatchObject({ event: 'nlm.full', fields: { client: one, held: 1 } });
  });
});

describe('a waiting client', () => {
  test('a waiting client is notified as soon as its lock is granted, with its own handle, range and process', async () => {
    const environment = await contended();
    expect(environment.unlock(one, 1)).toBe('GRANTED');
    await settle();
    const [sent] = environment.sentCalls;
    expect(sent).toMatchObject({ to: two, from: server, what: 'GRANTED' });
    expect(sent?.lock).toMatchObject({
      handle: Buffer.from('file a'),
      ownerHandle: Buffer.from('1@a-node'),
      svid: 1,
      offset: 0n,
      length: 10n,
    });
    expect(environment.test(one, 1)).toBe('DENIED');
    await environment.timers.pass(600_000);
    expect(environment.sentCalls.length).toBe(1);
    expect(environment.test(one, 1)).toBe('DENIED');
  });

  test('a lock is released if the waiting client rejects the grant', async () => {
    const environment = await contended();
    environment.reacts(two, 'DENIED');
    environment.unlock(one, 1);
    await settle();
    expect(environment.test(one, 1)).toBe('GRANTED');
  });

  test('an unreachable waiter is retried with both callback types, then dropped with all its requests', async () => {
    const environment = await contended();
    expect(await environment.lock(one, 2, { offset: 50n })).toBe('GRANTED');
    expect(await environment.lock(two, 9, { offset: 50n, block: true })).toBe('BLOCKED');
    environment.reacts(two, 'unreachable');
    environment.unlock(one, 1);
    await environment.timers.pass(60_000);
    expect(environment.test(one, 1)).toBe('DENIED');
    await environment.timers.pass(60_000);
    expect(environment.test(one, 1)).toBe('GRANTED');
    expect(environment.sentTo(two).slice(0, 4)).toEqual(['GRANTED', 'GRANTED_MSG', 'GRANTED', 'GRANTED_MSG']);
    expect(environment.events.at(-1)).toMatchObject({ event: 'nlm.unreachable', fields: { client: two, kept: false } });
    environment.unlock(one, 2, { offset: 50n });
    await settle();
    expect(environment.test(one, 1, { offset: 50n })).toBe('GRANTED');
  });

  test('a client that replies DENIED to a repeated callback keeps its lock, since it may have accepted the first', async () => {
    const environment = await contended();
    environment.reacts(two, 'silent', 'silent', 'DENIED');
    environment.unlock(one, 1);
    await environment.timers.pass(600_000);
    expect(environment.sentTo(two).length).toBe(3);
    expect(environment.test(one, 1)).toBe('DENIED');
    expect(environment.unlock(two, 1)).toBe('GRANTED');
    expect(environment.test(one, 1)).toBe('GRANTED');
  });

  test('a waiting client that retries gets its lock in the reply, and no further callbacks', async () => {
    const environment = await contended();
    environment.reacts(two, 'unreachable');
    environment.unlock(one, 1);
    await settle();
    expect(await environment.lock(two, 1, waits)).toBe('GRANTED');
    await environment.timers.pass(600_000);
    expect(environment.sentCalls.length).toBe(1);
    expect(environment.test(one, 1)).toBe('DENIED');
  });

  test('a waiting client in its own grace period is called back afterwards', async () => {
    const environment = await contended();
    environment.reacts(two, 'DENIED_GRACE_PERIOD', 'GRANTED');
    environment.unlock(one, 1);
    await environment.timers.pass(9000);
    expect(environment.sentCalls.length).toBe(1);
    await environment.timers.pass(2000);
    expect(environment.sentCalls.length).toBe(2);
    expect(environment.test(one, 1)).toBe('DENIED');
  });

  test('a LOCK_MSG client is called back with GRANTED_MSG and replies with GRANTED_RES', async () => {
    const environment = new LockFixture();
    await environment.lock(one, 1);
    await environment.lock(two, 1, waits, true);
    environment.unlock(one, 1);
    await settle();
    const [sent] = environment.sentCalls;
    expect(sent?.what).toBe('GRANTED_MSG');
    environment.service.grantedResult(one, sent!.cookie!, 'DENIED');
    expect(environment.test(one, 1)).toBe('DENIED');
    environment.service.grantedResult(two, sent!.cookie!, 'DENIED');
    expect(environment.test(one, 1)).toBe('GRANTED');
    await environment.timers.pass(600_000);
    expect(environment.sentCalls.length).toBe(1);
  });

  test('a cancelled request gets no callback, and a second CANCEL is denied so that the client unlocks', async () => {
    const environment = await contended();
    expect(environment.cancel(two, 1)).toBe('GRANTED');
    expect(environment.cancel(two, 1)).toBe('DENIED');
    environment.unlock(one, 1);
    await settle();
    expect(environment.sentCalls).toEqual([]);
  });

  test('cancelling during the callback passes the lock to the next waiter', async () => {
    const environment = await contended();
    await environment.lock(one, 2, waits);
    environment.reacts(two, 'unreachable');
    environment.unlock(one, 1);
    await settle();
    expect(environment.cancel(two, 1)).toBe('GRANTED');
    await settle();
    expect(environment.sentTo(one)).toEqual(['GRANTED']);
  });
});

describe('a server restart', () => {
  test('lock holders are notified and reclaim before others get any lock', async () => {
    const environment = new LockFixture();
    await environment.lock(one, 1);
    const before = environment.service.state;
    environment.restart();
    await settle();
    expect(environment.service.state).toBe(before + 2);
    expect(environment.sentCalls).toMatchObject([{ to: one, from: server, what: 'NOTIFY', state: before + 2 }]);
    expect(await environment.lock(two, 1)).toBe('DENIED_GRACE_PERIOD');
    expect(environment.test(two, 1)).toBe('DENIED_GRACE_PERIOD');
    expect(environment.unlock(one, 1)).toBe('DENIED_GRACE_PERIOD');
    expect(environment.cancel(one, 1)).toBe('DENIED_GRACE_PERIOD');
    expect(await environment.lock(one, 1, { reclaim: true })).toBe('GRANTED');
    await environment.timers.pass(gracePeriodMs);
    expect(environment.events.at(-1)).toEqual({ event: 'nlm.grace-over', fields: { reclaimed: 1, others: [] } });
    expect(await environment.lock(two, 1)).toBe('DENIED');
    expect(await environment.lock(two, 1, { offset: 100n })).toBe('GRANTED');
    expect(await environment.lock(one, 2, { offset: 200n, reclaim: true })).toBe('DENIED');
  });

  test('a restart without locks has no grace period', async () => {
    const environment = new LockFixture();
    environment.restart();
    expect(await environment.lock(one, 1)).toBe('GRANTED');
    expect(environment.sentCalls).toEqual([]);
  });

  test('a client that held no locks cannot reclaim any', async () => {
    const environment = new LockFixture();
    await environment.lock(one, 1);
    environment.restart();
    expect(await environment.lock(two, 1, { reclaim: true })).toBe('DENIED');
  });

  test('a client that missed the grace period is still notified, and cannot reclaim in the next one', async () => {
    const environment = new LockFixture();
    environment.reacts(one, 'unreachable');
    await environment.lock(one, 1);
    await environment.lock(two, 1, { offset: 50n });
    environment.restart();
    await environment.lock(two, 1, { offset: 50n, reclaim: true });
    await environment.timers.pass(gracePeriodMs);
    expect(environment.events.at(-1)).toMatchObject({ event: 'nlm.grace-over', fields: { others: [one] } });
    await environment.lock(two, 2);
    environment.restart();
    await settle();
    expect(environment.sentTo(one)).toEqual(['NOTIFY']);
    expect(await environment.lock(one, 1, { reclaim: true })).toBe('DENIED');
    expect(await environment.lock(two, 2, { reclaim: true })).toBe('GRANTED');
  });

  test('a client that never replies and is no longer a node is dropped after 15 minutes', async () => {
    const environment = new LockFixture();
    environment.reacts(one, 'unreachable');
    await environment.lock(one, 1);
    environment.nodes.delete(one);
    environment.restart();
    await environment.timers.pass(1_000_000);
    const { length } = environment.sentCalls;
    expect(length).toBeGreaterThan(10);
    expect(environment.events.at(-1)).toMatchObject({ event: 'nlm.unnotified', fields: { client: one } });
    environment.restart();
    await environment.timers.pass(1_000_000);
    expect(environment.sentCalls).toEqual([]);
  });

  test('share reservations can be reclaimed', async () => {
    const environment = new LockFixture();
    await environment.lock(one, 1);
    environment.restart();
    const args = {
      cookie: Buffer.alloc(0),
      caller: 'n',
      handle: Buffer.from('file a'),
      ownerHandle: Buffer.from('o'),
      mode: shareBits.write,
      access: shareBits.read,
    };
    expect(environment.service.share(environment.caller(one), { ...args, reclaim: false })).toBe('DENIED_GRACE_PERIOD');
    expect(environment.service.share(environment.caller(one), { ...args, reclaim: true })).toBe('GRANTED');
    expect(environment.service.unshare(environment.caller(one), { ...args, reclaim: false })).toBe(
      'DENIED_GRACE_PERIOD',
    );
    await environment.timers.pass(gracePeriodMs);
    expect(
      environment.service.share(environment.caller(two), { ...args, access: shareBits.write, reclaim: false }),
    ).toBe('DENIED');
    expect(environment.service.unshare(environment.caller(one), { ...args, reclaim: false })).toBe('GRANTED');
    expect(
      environment.service.share(environment.caller(two), { ...args, access: shareBits.write, reclaim: false }),
    ).toBe('GRANTED');
  });
});

describe('a client restart', () => {
  test('a restarted client loses its old locks, and waiters are notified', async () => {
    const environment = await contended();
    // A late notification of the previous restart; the locks belong to this state.
    environment.service.restarted(one, 1);
    expect(environment.test(two, 2)).toBe('DENIED');
    environment.service.restarted(one, 3);
    await settle();
    expect(environment.sentTo(two)).toEqual(['GRANTED']);
    expect(environment.events.at(-1)).toMatchObject({ event: 'nlm.freed', fields: { client: one, locks: 1 } });
  });

  test('a restarted client loses its waiting requests', async () => {
    const environment = await contended();
    environment.service.restarted(two, 3);
    environment.unlock(one, 1);
    await settle();
    expect(environment.sentCalls).toEqual([]);
    expect(environment.test(one, 2)).toBe('GRANTED');
  });

  test('a client that also restarted is not notified of the server restart', async () => {
    const environment = new LockFixture();
    await environment.lock(one, 1);
    environment.service.restarted(one, 3);
    environment.restart();
    await settle();
    expect(environment.sentCalls).toEqual([]);
  });

  test('a restarted client loses its share reservations', async () => {
    const environment = new LockFixture();
    const args = {
      cookie: Buffer.alloc(0),
      caller: 'n',
      handle: Buffer.from('file a'),
      ownerHandle: Buffer.from('o'),
      mode: 3,
      access: 3,
      reclaim: false,
    };
    expect(environment.service.share(environment.caller(one), args)).toBe('GRANTED');
    expect(environment.service.share(environment.caller(two), args)).toBe('DENIED');
    environment.service.release(one, 'it boots');
    expect(environment.service.share(environment.caller(two), args)).toBe('GRANTED');
  });
});

describe('persistence', () => {
  test('a lock is refused if its client cannot be recorded on disk', async () => {
    const environment = new LockFixture();
    environment.disk.isFull = true;
    expect(await environment.lock(one, 1)).toBe('DENIED_NOLOCKS');
    expect(environment.events.at(-1)).toMatchObject({ event: 'nlm.unkept', fields: { client: one } });
    environment.disk.isFull = false;
    expect(await environment.lock(two, 1)).toBe('GRANTED');
  });

  test('a request cannot wait if its client cannot be recorded on disk', async () => {
    const environment = new LockFixture();
    await environment.lock(one, 1);
    environment.disk.isFull = true;
    expect(await environment.lock(two, 1, waits)).toBe('DENIED_NOLOCKS');
    environment.unlock(one, 1);
    await settle();
    expect(environment.sentCalls).toEqual([]);
  });

  test('only the first lock of a client waits for the disk', async () => {
    const environment = new LockFixture();
    await environment.lock(one, 1);
    expect(environment.lock(one, 1, { offset: 50n })).toBe('GRANTED');
  });

  test('a client is forgotten when it has held no locks for a while', async () => {
    const environment = new LockFixture();
    await environment.lock(one, 1);
    await environment.lock(two, 1, { offset: 50n });
    environment.unlock(one, 1);
    await environment.timers.pass(200_000);
    environment.restart();
    await settle();
    expect(environment.sentCalls.map(({ to }) => to)).toEqual([two]);
  });

  test('a client with NM_LOCK is not recorded', async () => {
    const environment = new LockFixture();
    const lock = {
      caller: 'pc',
      handle: Buffer.from('file a'),
      ownerHandle: Buffer.alloc(0),
      svid: 1,
      offset: 0n,
      length: 0n,
    };
    const args = { cookie: Buffer.alloc(0), block: false, exclusive: true, lock, reclaim: false, state: 0 };
    expect(environment.service.lock(environment.caller(one), args, { monitored: false, asynchronous: false })).toBe(
      'GRANTED',
    );
    environment.restart();
    expect(environment.sentCalls).toEqual([]);
  });
});
