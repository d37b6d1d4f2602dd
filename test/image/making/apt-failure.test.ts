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

it('blames no key if a proxy refuses the mirror, and says how to reach it directly', () => {
  const lines = [
    'E: Failed to fetch http://mirror.lan/debian/dists/trixie/InRelease  403  Forbidden [IP: 10.0.0.9 3128]',
    "E: The repository 'http://mirror.lan/debian trixie InRelease' is not signed.",
  ];
  expect(aptFailure(lines, 'trixie', true)).toMatchObject({
    message: expect.stringMatching(/^apt cannot fetch .*403/),
    hint: expect.stringContaining('Acquire::http::Proxy::HOST "DIRECT";'),
  });
});

it('names the key for security fixes if only their archive on the internet is out of reach', () => {
  const unreachable = (url: string) =>
    `E: Failed to fetch ${url}/InRelease  Temporary failure resolving 'deb.debian.org'`;
  const security = unreachable('http://deb.debian.org/debian-security/dists/trixie-security');
  expect(aptFailure([security], 'trixie')?.hint).toContain('security: none');
  expect(aptFailure([unreachable('http://deb.debian.org/debian/dists/trixie'), security], 'trixie')?.hint).toMatch(
    /^a build needs the internet or a mirror/,
  );
});
