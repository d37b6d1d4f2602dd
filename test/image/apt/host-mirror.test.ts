// Tests which of a server's apt sources a build takes for the distribution's mirror.
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { hostMirror } from '../../../src/image/apt/host-mirror.ts';

/** Contents by the path below /etc/apt. */
type Files = Readonly<Record<string, string>>;

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'farm-sources-'));
});
afterEach(() => rmSync(root, { recursive: true }));

function write(files: Files): void {
  for (const [name, text] of Object.entries(files)) {
    const path = join(root, 'etc/apt', name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, `${text}\n`);
  }
}

const official = 'http://deb.debian.org/debian';
const site = 'http://mirror.test/debian';
const lists = '../../var/lib/apt/lists';
const cdrom = 'deb cdrom:[Debian GNU/Linux 13.0.0 _Trixie_ - amd64 DVD]/ trixie main';
const vendor = 'http://vendor.test/linux/debian';
const stanza = (uris: string, suites = 'trixie', more = ''): string =>
  `Types: deb deb-src\nURIs: ${uris}\nSuites: ${suites}\nComponents: main\n${more}`;

test.each<[string, Files, string]>([
  ['no sources', {}, official],
  [
    'one line',
    { 'sources.list': `# deb ${vendor} trixie main\ndeb [ arch=amd64 ] ${site}/ bookworm main # ours` },
    site,
  ],
  ['deb822', { 'sources.list.d/debian.sources': stanza(site) }, site],
  [
    'deb822 with folded lines, comments, lower case and CRLF',
    { 'sources.list.d/debian.sources': `types: deb\r\nuris:\r\n# old\r\n ${site}\r\nsuites: sid\r\ncomponents: main` },
    site,
  ],
  [
    'a disabled stanza',
    { 'sources.list.d/debian.sources': `${stanza(vendor, 'trixie', 'Enabled: no\n')}\n${stanza(site)}` },
    site,
  ],
  [
    'a list of mirrors',
    {
      'sources.list.d/debian.sources': stanza('mirror+file:///etc/apt/mirrors/debian.list'),
      'mirrors/debian.list': `# ours\nfile:/srv/debian\tpriority:1\n${official}\n${site}/\tpriority:2`,
    },
    site,
  ],
  ['a missing list of mirrors', { 'sources.list': 'deb mirror+file:/etc/apt/gone trixie main' }, official],
  [
    'a CD, security fixes and backports before the mirror',
    {
      'sources.list': [
        cdrom,
        'deb http://fixes.test/debian trixie-security main',
        'deb http://fixes.test/debian buster/updates main',
        `deb ${official} trixie-backports main`,
        `deb ${site} trixie main`,
      ].join('\n'),
    },
    site,
  ],
  ['source packages only', { 'sources.list': `deb-src ${site} trixie main` }, official],
  ['another architecture', { 'sources.list': `deb [arch=arm64] ${site} trixie main` }, official],
  ['a snapshot', { 'sources.list': 'deb http://old.test/archive/debian/20250520T000000Z trixie main' }, official],
  ['a file that apt ignores', { 'sources.list.d/debian.list.bak': `deb ${site} trixie main` }, official],
  ['a mirror under another path', { 'sources.list': 'deb http://nas.test/apt trixie main' }, 'http://nas.test/apt'],
  ['a mirror in a file of its own', { 'sources.list.d/site.list': `deb ${site} trixie main` }, site],
  [
    'a mirror that the site has signed',
    { 'sources.list.d/site.sources': stanza(site, 'trixie trixie-updates', 'Signed-By: /etc/site.gpg') },
    site,
  ],
  ["a vendor's component", { 'sources.list.d/docker.list': `deb ${vendor} trixie stable` }, official],
  ["a vendor's key", { 'sources.list': `deb [signed-by=/etc/vendor.gpg] ${vendor} trixie main` }, official],
  ['a vendor beside a CD', { 'sources.list': cdrom, 'sources.list.d/a.list': `deb ${vendor} trixie main` }, official],
  [
    'a vendor before the mirror',
    { 'sources.list': `deb ${vendor} trixie main\ndeb ${site} trixie main\ndeb ${site} trixie-updates main` },
    site,
  ],
  [
    'a vendor that only its Release file tells from the mirror',
    {
      'sources.list': `deb ${vendor} trixie main`,
      'sources.list.d/b.list': 'deb http://nas.test:81/my_copy trixie main',
      [`${lists}/vendor.test_linux_debian_dists_trixie_Release`]: 'Origin: Vendor',
      [`${lists}/nas.test:81_my%5fcopy_dists_trixie_InRelease`]: 'Hash: SHA256\n\nOrigin: Debian',
    },
    'http://nas.test:81/my_copy',
  ],
  [
    'Ubuntu and a vendor',
    {
      'sources.list.d/ubuntu.sources': stanza('http://mirror.test/ubuntu', 'noble noble-updates'),
      'sources.list.d/a.list': `deb ${vendor} stable main\ndeb ${vendor} bookworm main`,
    },
    official,
  ],
])('with %s, a Debian image is built from the right mirror', (_what, files, mirror) => {
  write(files);
  expect(hostMirror('debian', root)).toBe(mirror);
});

test.each<[string, Files, string]>([
  ['Debian', { 'sources.list': `deb ${site} trixie main` }, 'http://archive.ubuntu.com/ubuntu'],
  [
    'security fixes and a PPA before the mirror',
    {
      'sources.list': 'deb http://security.ubuntu.com/ubuntu noble-security main',
      'sources.list.d/ppa.list': 'deb http://ppa.test/anna/tools/ubuntu noble main',
      'sources.list.d/ubuntu.sources': stanza('http://mirror.test/ubuntu', 'noble'),
    },
    'http://mirror.test/ubuntu',
  ],
])('with %s, an Ubuntu image is built from the right mirror', (_what, files, mirror) => {
  write(files);
  expect(hostMirror('ubuntu', root)).toBe(mirror);
});

test('a link to a device is not read', () => {
  write({ 'sources.list.d/debian.sources': stanza(site) });
  symlinkSync('/dev/zero', join(root, 'etc/apt/sources.list'));
  expect(hostMirror('debian', root)).toBe(site);
});
