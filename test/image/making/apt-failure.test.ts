// Tests the messages derived from the output of real failed builds.
import { expect, it } from 'vitest';
import { aptFailure } from '../../../src/image/making/apt-failure.ts';

it.each([
  ['E: Unable to locate package gimpp', 'trixie has no package gimpp'],
  [
    "E: Failed to fetch http://mirror.lan/debian/dists/trixie/InRelease  Temporary failure resolving 'mirror.lan'",
    "apt cannot fetch http://mirror.lan/debian/dists/trixie/InRelease: Temporary failure resolving 'mirror.lan'",
  ],
  ['E: Sub-process env returned an error code (1)', undefined],
])('%s', (line, message) => {
  expect(aptFailure(['Reading package lists...', line, 'E: mmdebstrap failed to run'], 'trixie')?.message).toBe(
    message,
  );
});
