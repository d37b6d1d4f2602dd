// A node that gets only the changes of its listing ends up with what it would see on an NFS root.
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { ipv4 } from '../../../src/base/addresses.ts';
import { byPath, contentDigest, updatedListing } from '../../../src/cluster/messages/server/overlay.ts';
import { dataOf } from '../../../src/image/build/overlay-files.ts';
import { listOverlay } from '../../../src/image/build/overlay-listing.ts';
import { parseMtree } from '../../../src/image/formats/mtree.ts';
import type { Base } from '../../../src/vfs/base.ts';
import { graft, type OverlayFile } from '../../../src/vfs/graft.ts';
import { imageBase } from '../../../src/vfs/image-base.ts';
import type { TagClient } from '../../../src/vfs/tags/tags.ts';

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

it('the changes turn the earlier listing into the new one, whose indexes lead to its contents', async () => {
  const property = fc.property(files, files, files, fc.boolean(), (kept, removed, added, isPartial) => {
    const before = graft(image, [...kept, ...removed]);
    const after = graft(image, [...kept, ...added]);
    const only = isPartial ? ['a'] : undefined;
    for (const client of clients) {
      const earlier = listOverlay(before, client);
      const listing = listOverlay(after, client, undefined, only);
      const updated = updatedListing(earlier.whole(), { changes: listing.changesSince(earlier) })!;
      expect(updated).toEqual(listing.whole());
      const seen = [...seenBy(client, after)].filter(({ path }) => !isPartial || path.startsWith('a'));
      expect(updated.entries).toMatchObject(seen.sort(byPath));
      for (const [index, { kind, content }] of updated.entries.entries())
        if (kind === 'file') expect(contentDigest(listing.read(index))).toBe(content);
      if (listing.digest === earlier.digest) expect(updated.entries).toEqual(earlier.whole().entries);
    }
  });
  await fc.assert(property);
});

it('changes are refused for another listing', () => {
  const listing = listOverlay(image, clients[0]!);
  const other = { ...listing.whole(), digest: '0'.repeat(64) };
  expect(() => updatedListing(other, { changes: listing.changesSince(listing) })).toThrow('another listing');
});
