// Tests the apt sources of an image.
import { expect, test } from 'vitest';
import { sourceLines } from '../../src/image/mirror.ts';

test('an image has the release, its updates and its security fixes', () => {
  expect(sourceLines({ distribution: 'debian', suite: 'trixie' }, 'http://mirror.site/debian')).toEqual([
    'deb http://mirror.site/debian trixie main',
    'deb http://mirror.site/debian trixie-updates main',
    'deb http://deb.debian.org/debian-security trixie-security main',
  ]);
});

test("an image has its recipe's components in addition to the required ones", () => {
  for (const components of [['non-free-firmware'], ['main', 'non-free-firmware']]) {
    expect(sourceLines({ distribution: 'debian', suite: 'trixie', components }, 'http://mirror.site/debian')).toEqual([
      'deb http://mirror.site/debian trixie main non-free-firmware',
      'deb http://mirror.site/debian trixie-updates main non-free-firmware',
      'deb http://deb.debian.org/debian-security trixie-security main non-free-firmware',
    ]);
  }
});

test('an Ubuntu image has universe too, where most loaders are', () => {
  expect(sourceLines({ distribution: 'ubuntu', suite: 'noble' }, 'http://mirror.site/ubuntu')).toEqual([
    'deb http://mirror.site/ubuntu noble main universe',
    'deb http://mirror.site/ubuntu noble-updates main universe',
    'deb http://security.ubuntu.com/ubuntu noble-security main universe',
  ]);
});

test.each<[string, string | undefined, string[]]>([
  ['trixie', 'http://mirror.site/debian-security', ['trixie', 'trixie-updates', 'trixie-security']],
  ['trixie', 'none', ['trixie', 'trixie-updates']],
  ['sid', undefined, ['sid']],
  ['unstable', 'http://mirror.site/debian-security', ['unstable']],
])('an image of %s with security: %s uses only directories that its mirrors have', (suite, security, suites) => {
  const lines = sourceLines({ distribution: 'debian', suite, security }, 'http://mirror.site/debian');
  expect(lines.map((line) => line.split(' ')[2])).toEqual(suites);
  expect(lines.filter((line) => !line.startsWith('deb http://mirror.site/'))).toEqual([]);
});
