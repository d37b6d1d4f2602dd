// Checks the object table against a model made of two Maps.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { type KnownObject, ObjectTable } from '../../../src/vfs/disk/object-table.ts';

const number = fc.integer({ min: 1, max: 0xffff_ffff });
const nanoseconds = fc.bigInt({ min: -(2n ** 62n), max: 2n ** 62n });
const time = fc.option(fc.record({ disk: nanoseconds, exact: nanoseconds }), { nil: undefined });
const name = fc.string({
  maxLength: 255,
  unit: fc.integer({ min: 1, max: 255 }).map((byte) => String.fromCharCode(byte)),
});
const object: fc.Arbitrary<KnownObject> = fc.record({
  id: fc.oneof(fc.integer({ min: 1, max: 9 }), number),
  identity: fc.constantFrom('0', '1700000000123456789'),
  kind: fc.constantFrom('file' as const, 'directory' as const, 'symlink' as const, 'socket' as const),
  places: fc.array(fc.record({ parent: number, name }), { maxLength: 8 }),
  times: fc.option(
    fc.record({ atime: time, mtime: time }).filter(({ atime, mtime }) => atime !== undefined || mtime !== undefined),
    { nil: undefined },
  ),
});

test('the table finds objects by number and by identity until they are replaced or removed', async () => {
  await fc.assert(
    fc.property(fc.array(fc.oneof(object, fc.integer({ min: 1, max: 9 })), { maxLength: 200 }), (random) => {
      const steps = random.map((step, inode) =>
        typeof step === 'number' ? step : { ...step, identity: `${inode}.${step.identity}` },
      );
      const records = new ObjectTable();
      const expected = new Map<number, KnownObject>();
      for (const step of steps) {
        if (typeof step === 'number') {
          records.drop(step);
          expected.delete(step);
        } else {
          records.put(step);
          expected.set(step.id, step);
        }
      }
      expect(records.count).toBe(expected.size);
      expect([...records.ids()].sort()).toEqual([...expected.keys()].sort());
      for (const known of expected.values())
        expect([records.get(known.id), records.find(known.identity)]).toEqual([known, known]);
      for (const gone of steps)
        if (typeof gone !== 'number' && expected.get(gone.id) !== gone)
          expect(records.find(gone.identity)).toBeUndefined();
    }),
  );
});

const made = (id: number): KnownObject => ({
  id,
  identity: `${id}.0`,
  kind: 'file',
  places: [{ parent: 1, name: `file-${id}` }],
  times: undefined,
});

test('searches and listings miss no object while the table is being resized', () => {
  const records = new ObjectTable();
  let count = 0;
  while (count < 3000) records.put(made(++count));
  const listed = new Set<number>();
  for (const id of records.ids()) {
    listed.add(id);
    for (let more = 0; more < 5 && count < 10_000; more++) records.put(made(++count));
    if (records.find(`${id}.0`)?.id !== id || records.get(count >> 1) === undefined)
      throw new Error(`${id} or ${count >> 1} is missing`);
  }
  expect([listed.size, records.count]).toEqual([10_000, 10_000]);
});

test('the table grows, and then drops removed objects', () => {
  const records = new ObjectTable();
  for (let id = 1; id <= 20_000; id += 1) {
    records.put(made(id));
    if (id % 3 !== 0) records.drop(id);
  }
  expect(records.count).toBe(6666);
  for (const id of [3, 9999, 19_998]) expect([records.get(id), records.find(`${id}.0`)]).toEqual([made(id), made(id)]);
  for (const id of [0, 1, 10_000, 20_000])
    expect([records.get(id), records.find(`${id}.0`)]).toEqual([undefined, undefined]);
});
