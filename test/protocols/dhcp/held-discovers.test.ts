import { expect, it } from 'vitest';
import { HeldDiscovers } from '../../../src/protocols/dhcp/held-discovers.ts';

/** Returns the requests that are offered at this time, and answers those that `answered` lists. */
function offered(held: HeldDiscovers<string>, now: number, answered: readonly string[] = []): readonly string[] {
  const requests: string[] = [];
  held.retry((request) => requests.push(request) > 0 && answered.includes(request), now);
  return requests;
}

it("keeps a client's latest request until it is answered, or the ROM has given up", () => {
  const held = new HeldDiscovers<string>();
  held.hold('a', 'a1', 0);
  held.hold('b', 'b1', 0);
  held.hold('a', 'a2', 1000);
  expect(offered(held, 2000, ['b1'])).toEqual(['b1', 'a2']);
  expect(offered(held, 3000)).toEqual(['a2']);
  expect(offered(held, 60_000)).toEqual([]);
});

it('keeps only the latest requests of a flood', () => {
  const held = new HeldDiscovers<string>();
  for (let client = 0; client < 10_000; client++) held.hold(`${client}`, `${client}`, 0);
  const requests = offered(held, 0);
  expect(requests.length).toBeLessThan(1000);
  expect(requests.at(-1)).toBe('9999');
});
