// `farm serve` is killed 500 times while nodes write to their roots and to a shared path: 50 times on each of ten
// farms. Needs root.
import { expect, test } from 'vitest';
import { killCycleTimeoutMs, killUnderLoad } from '../support/killed-server.ts';

const kills = 50;

test.each([1, 2, 3, 4, 5, 6, 7, 8, 9, 10])(
  'farm %i loses nothing that was acknowledged',
  { timeout: (kills + 3) * killCycleTimeoutMs },
  async (seed) => {
    const counts = await killUnderLoad(kills, seed);
    console.log(JSON.stringify(counts));
    expect(counts.kills).toBe(kills);
    expect(counts.found).toBeGreaterThan(kills);
  },
);
