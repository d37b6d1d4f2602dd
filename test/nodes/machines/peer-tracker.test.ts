// Tests which peers a node is offered.
import { expect, test } from 'vitest';
import { ipv4 } from '../../../src/base/addresses.ts';
import { PeerTracker } from '../../../src/nodes/machines/peer-tracker.ts';

const pc = (number: number) => ipv4(`10.11.0.${number}`);

function room(count: number) {
  const time = { ms: 0, now: () => time.ms };
  const tracker = new PeerTracker(time);
  for (let number = 1; number <= count; number++) tracker.announce('pack', pc(number));
  return { tracker, time };
}

test('a node is offered the earlier nodes, the latest first, and then the later ones', () => {
  expect(room(5).tracker.announce('pack', pc(3))).toEqual({ rank: 2, peers: [2, 1, 4, 5].map(pc) });
});

test('a large room is cut into groups of 64, and a new node fills a gap', () => {
  const { tracker } = room(100);
  expect(tracker.announce('pack', pc(64)).peers).toHaveLength(63);
  expect(tracker.announce('pack', pc(65))).toMatchObject({ rank: 0, peers: { length: 35, 0: pc(66) } });
  tracker.forget(pc(1));
  expect(tracker.announce('pack', pc(101))).toMatchObject({ rank: 63, peers: { length: 63, 0: pc(64) } });
});

test('nodes with another file are not offered', () => {
  const { tracker } = room(2);
  tracker.announce('root', pc(1));
  expect(tracker.announce('pack', pc(3))).toEqual({ rank: 1, peers: [pc(2)] });
});

test('a node that boots again comes last', () => {
  const { tracker } = room(2);
  tracker.forget(pc(1));
  expect(tracker.announce('pack', pc(2)).peers).toEqual([]);
  expect(tracker.announce('pack', pc(1)).peers).toEqual([pc(2)]);
});

test('a node that stops announcing itself is forgotten', () => {
  const { tracker, time } = room(2);
  time.ms += 100_000;
  tracker.announce('pack', pc(2));
  time.ms += 100_000;
  expect(tracker.announce('pack', pc(3)).peers).toEqual([pc(2)]);
});
