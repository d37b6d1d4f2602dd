// Tests the link between sealed nodes on loopback: pair keys, revocation and the guard.
import { once } from 'node:events';
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { linkGuard } from '../../../src/agent/sealed/link-guard.ts';
import { loginsCacheMs } from '../../../src/agent/sealed/logins.ts';
import { ipv4 } from '../../../src/base/addresses.ts';
import { silentLog } from '../../../src/base/log.ts';
import type { PairKeys } from '../../../src/cluster/key.ts';
import type { LinkGuard } from '../../../src/cluster/link/link.ts';
import { startLink } from '../../../src/cluster/link/tls-link.ts';
import { type SealState, sealOf } from '../../support/seal-server.ts';

const addresses = new Map([1, 2, 3].map((id) => [id, ipv4(`127.0.78.${id}`)]));
const map = { addresses, ids: new Map([...addresses].map(([id, address]) => [address, id])) };
const ada = { uid: 2001, gid: 2001, groups: [3000] };
let port = 20_000 + (process.pid % 10_000);
let state: SealState;
let clock = 0;

beforeEach(() => {
  port += 1;
  state = { boots: { 1: 'one', 2: 'two', 3: 'three' }, logins: { 1: [ada] } };
});

/** The agent of a node whose root has removed the guard. */
const noGuard: LinkGuard = { checkOutgoing() {}, async checkIncoming() {} };

async function start(id: number, changed: { guard?: LinkGuard; keys?: PairKeys } = {}) {
  const seal = sealOf(
    id,
    () => state,
    silentLog,
    () => clock,
  );
  await seal.keys.refresh();
  const link = await startLink({
    self: { id, address: addresses.get(id)! },
    port,
    map: () => map,
    refuse() {},
    log: silentLog,
    keys: () => [Buffer.from('k'.repeat(64))],
    seal: { keys: seal.keys, guard: linkGuard(seal.logins), ...changed },
  });
  link.answer('adoption.probe', async (from) => from);
  onTestFinished(() => link.close());
  return { link, ...seal };
}

const fixedKey = (key: Buffer | undefined): PairKeys => ({ of: () => key, onEnded() {}, refreshIfDue() {} });

test('no node is trusted until the server has answered, and no trust is confirmed while it is down', async () => {
  const { keys } = sealOf(1, () => state, silentLog);
  state.trusted = [2];
  expect(keys.trusted).toEqual(new Set());
  await keys.confirm();
  expect(keys.trusted).toEqual(new Set([2]));
  state.isDown = true;
  await keys.refresh();
  await expect(keys.confirm()).rejects.toMatchObject({ code: 'sealed.server' });
  expect(keys.trusted).toEqual(new Set([2]));
});

describe('the key of a pair', () => {
  test('is known to its two nodes, and works while the server is down', async () => {
    const one = await start(1);
    const two = await start(2);
    expect(one.keys.of(2)).toEqual(two.keys.of(1));
    expect(new Set([one.keys.of(2), one.keys.of(3), two.keys.of(3)].map((key) => key?.toString('hex'))).size).toBe(3);
    state.isDown = true;
    await Promise.all([one.keys.refresh(), two.keys.refresh()]);
    expect(await one.link.call(2, 'adoption.probe', {})).toBe(1);
  });

  test("is not replaced by a third node's keys, or by the key in /etc/farm/key", async () => {
    await start(2);
    const three = await start(3);
    for (const key of [three.keys.of(1), three.keys.of(2), Buffer.from('k'.repeat(64))]) {
      const { link } = await start(1, { keys: fixedKey(key) });
      await expect(link.call(2, 'adoption.probe', {})).rejects.toMatchObject({ code: 'link.down' });
      await link.close();
    }
  });

  test.each([
    ['is removed', () => delete state.boots[1]],
    ['boots again', () => Object.assign(state.boots, { 1: 'next' })],
  ])('ends with its open streams when a node %s', async (_, change) => {
    const one = await start(1);
    const two = await start(2);
    const three = await start(3);
    two.link.serve('mfs', (_from, _header, stream) => void stream.pipe(stream));
    const revoked = await one.link.open(2, 'mfs', { away: false });
    const kept = await three.link.open(2, 'mfs', { away: false });
    const closed = new Promise((resolve) => revoked.resume().once('end', resolve).once('close', resolve));
    change();
    await two.keys.refresh();
    await closed;
    await expect(one.link.call(2, 'adoption.probe', {})).rejects.toMatchObject({ code: 'link.down' });
    kept.write('still here');
    expect(String(await once(kept, 'data'))).toBe('still here');
  });
});

describe('the guard', () => {
  const calls = ['job.start', 'job.restore', 'job.discard', 'job.news', 'job.checkpoint', 'move', 'locks.do', 'later'];
  const streams = ['move', 'pages', 'job.streams', 'later'];

  test.each([
    ['from', { guard: noGuard }, {}],
    ['to', {}, { guard: noGuard }],
  ])('refuses all that it does not list, %s a node that would allow it', async (_, caller, called) => {
    const one = await start(1, caller);
    const two = await start(2, called);
    const reached: string[] = [];
    for (const name of calls) {
      two.link.answer(name, async () => reached.push(name));
      await expect(one.link.call(2, name, {})).rejects.toMatchObject({ code: 'sealed.refused' });
    }
    for (const name of streams) {
      two.link.serve(name, () => reached.push(name));
      await expect(one.link.open(2, name, {})).rejects.toMatchObject({ code: 'sealed.refused' });
    }
    expect(reached).toEqual([]);
    expect(await two.link.call(2, 'job.start', {})).toBe(1);
  });

  test("refuses a stream to a job's root", async () => {
    const one = await start(1);
    const two = await start(2);
    two.link.serve('mfs', () => {});
    await expect(one.link.open(2, 'mfs', { away: true })).rejects.toMatchObject({ code: 'sealed.refused' });
  });

  test('takes a guest only of a user who is logged in on its home', async () => {
    const one = await start(1);
    const two = await start(2);
    const three = await start(3);
    two.link.answer('adoption.host', async () => 'taken');
    const host = ({ link }: typeof one, uid: number) =>
      link.call(2, 'adoption.host', hostRequest(link.self, uid)).catch(({ code }) => code);
    state.logins[1] = [ada, { uid: 0, gid: 0, groups: [] }];
    expect([await host(one, ada.uid), await host(one, 2002), await host(one, 0), await host(three, ada.uid)]).toEqual([
      ...['taken', 'sealed.login', 'sealed.login', 'sealed.login'],
    ]);
    state.isDown = true;
    expect(await host(one, ada.uid)).toBe('taken');
    clock += loginsCacheMs;
    expect(await host(one, ada.uid)).toBe('sealed.server');
  });
});

function hostRequest(home: number, uid: number): object {
  const job = { id: `${home}-2-3`, home, cpu: 1, memory: 0, traffic: { node: home, ratio: 0 } };
  const source = { id: home, cpus: 1, speed: 1, wanted: 1, memory: { total: 1, usable: 1 } };
  return {
    avoidedCpus: [],
    homeFeatures: [],
    neededFeatures: [],
    key: '0'.repeat(128),
    offer: { job, source, reason: 'asked', nodes: 3 },
    identity: { pid: 2, uid, gid: uid, command: 'awk', moves: 1, used: 0 },
  };
}
