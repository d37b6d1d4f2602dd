// Tests the overlay archive that a node with an in-memory root gets in addition to the image.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { afterAll, describe, expect, test } from 'vitest';
import { parseIpv4 } from '../../../src/base/addresses.ts';
import { byPath, listingPath } from '../../../src/cluster/messages/server/overlay.ts';
import { parseMtree } from '../../../src/image/formats/mtree.ts';
import { graft, type OverlayFile } from '../../../src/vfs/graft.ts';
import { imageBase } from '../../../src/vfs/image-base.ts';
import { listOverlay, overlayArchive } from '../../support/overlay-archives.ts';

const imageRoot = mkdtempSync(join(tmpdir(), 'farm-overlay-'));
afterAll(() => rmSync(imageRoot, { recursive: true }));
writeFileSync(join(imageRoot, 'motd$$HOST=n1$$'), '');

const mtree = `#mtree
. type=dir mode=0755 uid=0 gid=0 time=5.0
./etc type=dir mode=0755 uid=0 gid=0 time=5.0
./etc/hosts type=file mode=0644 uid=0 gid=0 time=5.0 size=0
./lib type=link mode=0777 uid=0 gid=0 time=5.0 link=usr/lib
./motd type=file mode=0644 uid=0 gid=0 time=5.0 size=0
./motd$$HOST=n1$$ type=file mode=0640 uid=3 gid=4 time=5.0 size=0
./usr type=dir mode=0755 uid=0 gid=0 time=5.0
./usr/lib type=dir mode=0755 uid=0 gid=0 time=5.0
`.replaceAll('=n1', '\\075n1'); // vis(3)

function overlay(path: string, text: string, mode = 0o644): OverlayFile {
  return { path, mode, uid: 0, gid: 0, body: { kind: 'bytes', bytes: Buffer.from(text) }, size: text.length };
}

const image = imageBase('debian-13/000000000000', imageRoot, parseMtree(Buffer.from(mtree, 'latin1')));
const base = graft(image, [
  overlay('etc/farm/key', 'secret', 0o600),
  overlay('etc/hostname$$HOST=n1$$', 'n1\n'),
  overlay('etc/hostname$$HOST=n2$$', 'n2\n'),
  overlay('lib/farm/agent', 'x', 0o755),
  { ...overlay('etc/link', ''), body: { kind: 'symlink', target: '/dev/null' } },
]);
const address = parseIpv4('10.11.0.10');
if (address === undefined) throw new Error('no address');
const n1 = { address, host: 'n1', fqdn: 'n1.farm.lan', mac: undefined, groups: [] };

function list(archive: Buffer): readonly string[] {
  const text = execFileSync('tar', ['--list', '--gzip', '--verbose', '--numeric-owner'], {
    input: archive,
    env: { ...process.env, TZ: 'UTC' },
  }).toString();
  return text
    .trim()
    .split('\n')
    .map((line) => line.replace(/\s+/g, ' ').replace(/ \d{4}-\d\d-\d\d \d\d:\d\d/, ''));
}

describe('the overlay archive of a node', () => {
  test("has the node's versions under plain names, with owners and modes, and only the tagged files of the image", () => {
    const archive = overlayArchive(graft(image, [overlay('motd$$HOST=n9$$', 'no')]), {
      ...n1,
      host: 'n2',
      fqdn: 'n2.farm.lan',
    });
    expect(gunzipSync(archive).every((byte) => byte === 0)).toBe(true);
    expect(list(overlayArchive(base, n1))).toEqual([
      'drwxr-xr-x 0/0 0 etc/farm',
      '-rw------- 0/0 6 etc/farm/key',
      'lrwxrwxrwx 0/0 0 etc/link -> /dev/null',
      'drwxr-xr-x 0/0 0 usr/lib/farm',
      '-rwxr-xr-x 0/0 1 usr/lib/farm/agent',
      '-rw-r--r-- 0/0 3 etc/hostname',
      '-rw-r----- 3/4 0 motd',
    ]);
  });

  test('is reproducible, and differs between nodes', () => {
    expect(overlayArchive(base, n1)).toEqual(overlayArchive(base, n1));
    expect(overlayArchive(base, { ...n1, host: 'n2', fqdn: 'n2.farm.lan' })).not.toEqual(overlayArchive(base, n1));
  });

  const many = Array.from({ length: 2500 }, (_, index) => overlay(`etc/userdb/u${index}`, `user ${index}`));
  const large = overlay('etc/large', 'a line\n'.repeat(10_001));
  const own = overlay('etc/own$$HOST=n2$$', 'of n2');
  test.each([
    ['no', []],
    ['only shared', [large]],
    ['only own', [own]],
    ['many and large', [...many, large, own]],
  ])('has all contents and the whole listing, for a node with %s files', (_, files) => {
    const n2 = { ...n1, host: 'n2', fqdn: 'n2.farm.lan' };
    const layers = graft(image, files);
    overlayArchive(layers, n1, 'listed');
    const input = overlayArchive(layers, n2, 'listed');
    const unpacked = (...words: string[]) => String(execFileSync('tar', ['-xzO', ...words], { input }));
    const listing = JSON.parse(unpacked(listingPath));
    listing.entries.sort(byPath);
    expect(listing).toEqual(listOverlay(layers, n2).whole());
    const shared = files.filter((file) => file !== own).sort(byPath);
    const texts = [...shared, ...files.filter((file) => file === own)].map(
      ({ body }) => body.kind === 'bytes' && body.bytes,
    );
    expect(unpacked('--exclude', listingPath)).toBe(texts.join(''));
  });

  test('is refused when it is too large for memory', () => {
    const huge = graft(image, [
      { ...overlay('data', ''), body: { kind: 'file', path: Buffer.from('/dev/null') }, size: 100_000_000 },
    ]);
    expect(() => overlayArchive(huge, n1)).toThrow(/100 MB/);
  });
});

test('the public archive omits files that are not world-readable on the node', () => {
  const closed = imageBase(
    'debian-13/000000000000',
    imageRoot,
    parseMtree(Buffer.from(`${mtree}./root type=dir mode=0700 uid=0 gid=0 time=5.0\n`, 'latin1')),
  );
  const files = [
    overlay('etc/open', 'public'),
    overlay('etc/key', 'secret', 0o600),
    overlay('etc/shadow', 'secret', 0o640),
    overlay('root/note', 'secret'),
  ];
  const layers = graft(closed, files);
  expect(
    gunzipSync(overlayArchive(layers, n1))
      .toString()
      .match(/secret/g),
  ).toHaveLength(3);
  expect(
    gunzipSync(overlayArchive(layers, n1, 'world-readable'))
      .toString()
      .match(/secret|public/g),
  ).toEqual(['public']);
});
