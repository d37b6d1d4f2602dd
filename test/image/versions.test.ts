// The order of versions and kernel releases.
import { expect, it } from 'vitest';
import { compareVersions } from '../../src/image/versions.ts';

it.each([
  ['4.18.0-553.el8_10.x86_64', '4.18.0-553.92.1.el8_10.x86_64'],
  ['4.18.0-553.5.1.el8_10.x86_64', '4.18.0-553.92.1.el8_10.x86_64'],
  ['5.14.0-570.el9.x86_64', '5.14.0-570.12.1.el9_6.x86_64'],
  ['5.14.0-570.12.1.el9_6.x86_64', '5.14.0-570.12.1.el9_6.0.1.x86_64'],
  ['6.17.0-0.rc3.31.fc43.x86_64', '6.17.0-63.fc43.x86_64'],
  ['6.4.0-150600.21-default', '6.4.0-150600.23.7-default'],
  ['6.1.0-9-amd64', '6.1.0-10-amd64'],
  ['6.12.9+deb13-amd64', '6.12.38+deb13-amd64'],
  ['6.12.48+deb13-amd64', '6.12.48+deb13+1-amd64'],
  ['6.16-amd64', '6.16.1-amd64'],
  ['6.17-rc7-amd64', '6.17-amd64'],
  ['6.17.0-rc7', '6.17.0'],
  ['6.16.12', '6.17.0-rc1'],
  ['1.0~beta', '1.0'],
  ['1.0', '1.0^git1'],
  ['1.0^git1', '1.0.1'],
  ['99999999999999999998', '99999999999999999999'],
])('%s is older than %s', (older, newer) => {
  expect(compareVersions(older, newer)).toBeLessThan(0);
  expect(compareVersions(newer, older)).toBeGreaterThan(0);
});

it('ignores leading zeros and the kind of separator', () => {
  expect(compareVersions('4.05_1', '4.5.1')).toBe(0);
});
