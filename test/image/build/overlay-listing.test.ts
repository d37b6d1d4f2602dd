// A node that gets only the changes of its listing ends up with what it would see on an NFS root.
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { ipv4 } from '../../../src/base/addresses.ts';
import {
  byPath,
  contentDigest,
  type OverlayListing,
  updatedListing,
} from '../../../src/cluster/messages/server/overlay.ts';
import { dataOf } from '../../../src/image/build/overlay-files.ts';
import { ListingHistory, type NodeListing } from '../../../src/image/build/overlay-listing.ts';
import { parseMtree } from '../../../src/image/formats/mtree.ts';
import type { Base } from '../../../src/vfs/base.ts';
import { graft, type OverlayFile } from '../../../src/vfs/graft.ts';
import { imageBase } from '../../../src/vfs/image-base.ts';
import type { TagClient } from '../../../src/vfs/tags/tags.ts';
import { listOverlay } from '../../support/overlay-archives.ts';

const image = imageBase(
  'tiny/000000000000',
  '/none',
  parseMtree(Buffer.from('. type=dir mode=0755 uid=0 gid=0 time=5')),
);
const clients = [1, 2].map(
  (id): TagClient => ({
    address: ipv4(`10.11.0.${id}`),
    host: `n${id}`,
    fqdn: `n${id}.lan`,
    mac: undefined,
    groups: [],
  }),
);

const tag = fc.constantFrom(
  '',
  '',
  '',
  '$$HOST=n1$$',
  '$$HOST=n2$$',
  '$$CLIENT$$',
  '$$IP=10.11.0.0_24$$',
  '$$ALWAYS=IP$$',
);
const name = fc.tuple(fc.constantFrom('a', 'a-b', 'c'), tag).map((parts) => parts.join(''));
const file = fc
  .tuple(fc.array(name, { minLength: 1, maxLength: 2 }), fc.constantFrom('old', 'new'), fc.constantFrom(0o600, 0o644))
  .map(([names, text, mode]): OverlayFile => {
    return { path: names.join('/'), mode, uid: 0, gid: 0, size: 3, body: { kind: 'bytes', bytes: Buffer.from(text) } };
  });
const files = fc.array(file, { maxLength: 8 });

function* seenBy(client: TagClient, base: Base, directory = base.root, above = ''): Iterable<{ path: string }> {
  for (const { name, id } of base.object(directory)?.directory?.visible(client, 0) ?? []) {
    const { mode, content } = base.object(id)!;
    const entry = { path: `${above}${name}`, mode, content: content ? contentDigest(dataOf(content)) : '' };
    yield entry;
    yield* seenBy(client, base, id, `${entry.path}/`);
  }
}

function checkedListing(base: Base, client: TagClient, only: readonly string[] | undefined): NodeListing {
  const listing = listOverlay(base, client, undefined, only);
  const { entries } = listing.whole();
  const seen = [...seenBy(client, base)].filter(({ path }) => only?.some((start) => path.startsWith(start)) ?? true);
  expect(entries).toMatchObject(seen.sort(byPath));
  for (const [index, { kind, content }] of entries.entries())
    if (kind === 'file') expect(contentDigest(listing.read(index))).toBe(content);
  return listing;
}

it('the changes turn any earlier listing into the new one, whose indexes lead to its contents', async () => {
  const edits = fc.array(fc.record({ files, asking: fc.subarray(clients) }), { minLength: 2, maxLength: 5 });
  let changed = 0;
  const property = fc.property(files, edits, fc.constantFrom(undefined, ['a']), (kept, edits, only) => {
    const history = new ListingHistory();
    const given = new Map<TagClient, OverlayListing[]>();
    const ask = (base: Base, client: TagClient): void => {
      const listing = checkedListing(base, client, only);
      history.add(client.host, listing);
      for (const earlier of given.getOrInsert(client, [])) {
        const changes = history.changes(client.host, listing, earlier.digest);
        if (changes === undefined) continue;
        expect(updatedListing(earlier, { changes })).toEqual(listing.whole());
        if (earlier.digest !== listing.digest) changed++;
      }
      given.get(client)!.push(listing.whole());
    };
    for (const { files, asking } of edits) {
      const base = graft(image, [...kept, ...files]);
      for (const client of asking) ask(base, client);
    }
  });
  await fc.assert(property);
  expect(changed).toBeGreaterThan(0);
});

/** Returns the listing of 20 files, of which the first has this text. */
function listingWith(text: string, client: TagClient) {
  const all = Array.from({ length: 20 }, (_, index): OverlayFile => {
    const bytes = Buffer.from(index === 0 ? text : '');
    return { path: `f${index}`, mode: 0o644, uid: 0, gid: 0, size: bytes.length, body: { kind: 'bytes', bytes } };
  });
  return listOverlay(graft(image, all), client);
}

it.each([
  [20, ['f0']],
  [21, undefined],
])('after %i edits of one of 20 files, a node that has missed them all gets the entries %j', (edits, paths) => {
  const [late, other] = clients as [TagClient, TagClient];
  const history = new ListingHistory();
  const first = listingWith('0', late);
  history.add(late.host, first);
  for (let edit = 1; edit <= edits; edit++) history.add(other.host, listingWith(String(edit), other));
  const last = listingWith(String(edits), late);
  history.add(late.host, last);
  expect(history.changes(late.host, last, first.digest)?.listing.entries.map(({ path }) => path)).toEqual(paths);
});

it('changes are refused for another listing', () => {
  const listing = listOverlay(image, clients[0]!).whole();
  const changes = { since: '0'.repeat(64), listing, removed: [] };
  expect(() => updatedListing(listing, { changes })).toThrow('another listing');
});
