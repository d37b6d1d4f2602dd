// The server's disks fail in every way of support/failing-disk/rounds.ts, together and alone. Needs root.
import { describe, expect, test } from 'vitest';
import { failDisksUnder, roundTimeoutMs } from '../support/failing-disk/run.ts';

const rounds = 24;
const seeds = [1, 2, 3, 4, 5].map((index) => Number(process.env['FARM_SEED'] ?? 1) + index);

describe.each(['nfs', 'journals'] as const)('%s', (load) => {
  test.each(seeds)(
    'seed %i loses nothing that was acknowledged',
    { timeout: (rounds + 1) * roundTimeoutMs },
    async (seed) => {
      const counts = await failDisksUnder(load, rounds, seed);
      console.log(JSON.stringify(counts));
      expect(counts.refused).toBeGreaterThan(0);
      expect(counts.checked).toBeGreaterThan(1000);
    },
  );
});
