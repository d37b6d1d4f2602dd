// Which swap areas a node borrows and returns.
import { describe, expect, it } from 'vitest';
import {
  type Area,
  areasToReturn,
  missingAreaBytes,
  type Peer,
  possibleLenders,
  replicasToDrop,
  type Situation,
} from '../../../src/agent/swap/rules.ts';
import { ipv4 } from '../../../src/base/addresses.ts';
import { type Measures, noFlags } from '../../../src/cluster/entry.ts';
import { facts, measures } from '../../cluster/facts.ts';

const MiB = 2 ** 20;
const addressOf = (id: number) => ipv4(`10.11.0.${id}`);

/** An idle node of 1,000 MiB. */
function peer(id: number, memory: Partial<Measures['memory']> = {}): Peer {
  const all = { ...measures.memory, total: 1000 * MiB, usable: 800 * MiB, lent: 0, ...memory };
  return { id, state: 'alive', facts: { ...facts, measures: { ...measures, memory: all } } };
}

/** An area of 128 MiB on nodes 2 and 3, of which those in `broken` have lost their replica. */
function area(usedMiB: number, broken: readonly number[] = [], lenders = [2, 3]): Area {
  return {
    name: 'area',
    kind: 'peers',
    replicas: lenders.map((id) => ({ lender: addressOf(id), isUsable: !broken.includes(id) })),
    usage: { bytes: 128 * MiB, usedBytes: usedMiB * MiB },
  };
}

function situation(areas: readonly Area[], peers = [peer(2), peer(3)], availableMiB = 300): Situation {
  const byAddress = new Map(peers.map((each) => [addressOf(each.id), each]));
  return { areas, peers: byAddress, availableBytes: availableMiB * MiB };
}

const lenderIds = (now: Situation) => possibleLenders(now, 128 * MiB).map(([, { id }]) => id);
const reasons = (now: Situation) => areasToReturn(now).map(({ reason }) => reason);
const dead = (id: number): Peer => ({ ...peer(id), state: 'dead' });
const quiet = (id: number): Peer => ({ ...peer(id), facts: { ...facts, measures: undefined } });

describe('borrowing', () => {
  it.each([
    [64, 64],
    [256, 128],
    [8192, 1024],
  ])('%d MiB come in areas of %d', (wanted, each) => {
    expect(missingAreaBytes(situation([]), wanted * MiB)).toBe(each * MiB);
  });

  it('stops when there is enough, and replaces a damaged area', () => {
    expect(missingAreaBytes(situation([]), 0)).toBeUndefined();
    expect(missingAreaBytes(situation([area(9)]), 128 * MiB)).toBeUndefined();
    expect(missingAreaBytes(situation([area(9, [2])]), 128 * MiB)).toBe(128 * MiB);
  });

  it('asks no node that is dead, quiet, in use, short of memory, has lent half of it, or does not lend', () => {
    const inUse = { ...peer(5), facts: { ...facts, flags: { ...noFlags, block: true } } };
    const peers = [peer(2), dead(3), quiet(4), inUse, peer(6, { usable: 200 * MiB }), peer(7, { lent: 400 * MiB })];
    expect(lenderIds(situation([], [...peers, peer(8, { lent: undefined })]))).toEqual([2]);
  });

  it('counts what the node may still write to its own areas', () => {
    expect(lenderIds(situation([area(0), area(0), area(0)], [peer(2), peer(3), peer(4)]))).toEqual([4]);
  });
});

describe('dropping', () => {
  it.each<readonly [string, Situation, readonly number[]]>([
    ['drops a dead lender from all its mirrors', situation([area(9), area(0, [], [3, 2])], [peer(2), dead(3)]), [1, 0]],
    ['does so once', situation([area(9, [3])], [peer(2), dead(3)]), []],
    ['keeps a suspect lender', situation([area(9)], [peer(2), { ...peer(3), state: 'suspect' }]), []],
    ['keeps the only good replica', situation([area(9, [2])], [peer(2), dead(3)]), []],
    ['keeps both while both are out of reach', situation([area(9)], [dead(2), dead(3)]), []],
  ])('%s', (_name, now, expected) => {
    expect(replicasToDrop(now).map(({ index }) => index)).toEqual(expected);
  });
});

describe('returning', () => {
  it.each<readonly [string, Situation, readonly string[]]>([
    ['keeps a healthy area', situation([area(9)]), []],
    [
      'waits for news after a restart',
      situation([area(9)], [peer(2), { id: 3, state: 'unknown', facts: undefined }]),
      [],
    ],
    ['leaves a lender that needs its memory', situation([area(9)], [peer(2), peer(3, { usable: 0 })]), ['recalled']],
    ['leaves a quiet lender', situation([area(9)], [peer(2), quiet(3)]), ['recalled']],
    ['leaves a dead lender', situation([area(9)], [peer(2), dead(3)]), ['lender-down']],
    ['leaves half a mirror', situation([area(9, [3])]), ['degraded']],
    ['removes what was half attached', situation([{ ...area(0), usage: undefined }]), ['incomplete']],
    ['removes a lost area without room for it', situation([area(99, [2, 3])], undefined, 0), ['lost']],
    ['keeps pages that have no other place', situation([area(99, [3])], undefined, 100), []],
    ['moves them to a replacement', situation([area(99, [3]), area(0)], undefined, 0), ['degraded']],
    ['does not read while both lenders are out of reach', situation([area(9)], [dead(2), dead(3)]), []],
    ['nor while the only good one is', situation([area(9, [3])], [dead(2), peer(3)]), []],
    ['keeps the server, which does not gossip', situation([{ ...area(9, [], [1]), kind: 'server' }]), []],
  ])('%s', (_name, now, expected) => {
    expect(reasons(now)).toEqual(expected);
  });
});
