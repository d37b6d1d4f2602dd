// A busy journal writes its lines over zeros.
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterEach, expect, test, vi } from 'vitest';
import * as asyncFs from '../../../src/base/disk/async-fs.ts';
import { Journal, readJournal } from '../../../src/base/journal/journal.ts';
import { runToCompletion } from '../../../src/base/steps.ts';
import { heldDirectory, privateDirectory } from '../../../src/config/directory.ts';
import { holdJournals } from '../../../src/roots/backup-hold.ts';

const sectorBytes = 512;
const newDirectory = () => mkdtempSync(join(tmpdir(), 'farm-test-'));
const open = (path: string) => runToCompletion(Journal.opening<string>(path, () => {}, { prefills: true }));
const first = 'x'.repeat(20_000);

async function busyJournal(path = join(newDirectory(), 'journal')) {
  const journal = open(path);
  await journal.appendAsync([first]);
  await journal.stable();
  return { path, journal };
}

afterEach(() => void vi.restoreAllMocks());

test('a quiet journal has no zeros, a busy one keeps its size, and a closed one is plain text', async () => {
  const path = join(newDirectory(), 'journal');
  const journal = open(path);
  await journal.appendAsync(['a']);
  expect(statSync(path).size).toBe(journal.size);
  await journal.appendAsync([first]);
  const { size } = statSync(path);
  await journal.appendAsync(['b']);
  journal.append('c');
  expect(statSync(path).size).toBe(size);
  expect([...readJournal(path)]).toEqual(['a', first, 'b', 'c']);
  await journal.close();
  expect(readFileSync(path, 'latin1').replace(/^ /gm, '')).toBe(`"a"\n"${first}"\n"b"\n"c"\n`);
});

test('a power cut may keep any of the unsynced sectors: the journal opens with its synced lines and a prefix of the rest', async () => {
  vi.spyOn(process, 'emitWarning').mockReturnValue();
  const lines = fc.array(fc.oneof(fc.nat(700), fc.nat(40_000)), { minLength: 1, maxLength: 5 });
  await fc.assert(
    fc.property(lines, lines, fc.iterator(fc.nat(), { minLength: Infinity }), async (synced, unsynced, choices) => {
      const { path, journal } = await busyJournal();
      const all = [first, ...[...synced, ...unsynced].map((length, index) => String(index).padEnd(length, 'y'))];
      for (const line of all.slice(1, 1 + synced.length))
        await journal.appendAsync([line]).then(() => journal.stable());
      const versions = [readFileSync(path)];
      for (const line of all.slice(1 + synced.length))
        versions.push(await journal.appendAsync([line]).then(() => readFileSync(path)));
      await journal.close();
      const pick = () => versions[choices.next().value! % versions.length]!;
      const left = Buffer.alloc(pick().length);
      for (let at = 0; at < left.length; at += sectorBytes)
        pick()
          .subarray(at, at + sectorBytes)
          .copy(left, at);
      writeFileSync(path, left);
      const reopened = open(path);
      await reopened.appendAsync(['next']);
      const found = [...readJournal(path)];
      await reopened.close();
      expect(found.length - 1).toBeGreaterThanOrEqual(1 + synced.length);
      expect(found).toEqual([...all.slice(0, found.length - 1), 'next']);
    }),
    { numRuns: 40 },
  );
});

test('the zeros of a killed process are used, and reading its journal changes nothing', async () => {
  const { path, journal } = await busyJournal();
  const left = readFileSync(path);
  await journal.close();
  writeFileSync(path, left);
  await open(path).close();
  expect(readFileSync(path).equals(left)).toBe(true);
  const next = open(path);
  await next.appendAsync(['next']);
  expect(statSync(path).size).toBe(left.length);
  await next.close();
  expect([...readJournal(path)]).toEqual([first, 'next']);
});

test('a disk without room for the zeros takes the lines', async () => {
  const { writeFullyAsync } = asyncFs;
  const full = Object.assign(new Error('no space left'), { code: 'ENOSPC', errno: -28, syscall: 'write' });
  vi.spyOn(asyncFs, 'writeFullyAsync').mockImplementation(async (fd, bytes, offset) => {
    await writeFullyAsync(fd, bytes[0] === 0 ? bytes.subarray(0, 100) : bytes, offset);
    if (bytes[0] === 0) throw full;
  });
  const { path, journal } = await busyJournal();
  await journal.appendAsync(['y'.repeat(200)]);
  await journal.close();
  expect([...readJournal(path)]).toEqual([first, 'y'.repeat(200)]);
});

test('a backup holds the lines that are there, and not the room for later ones', async () => {
  const farm = newDirectory();
  mkdirSync(privateDirectory(farm, 'n1'), { recursive: true });
  const { journal } = await busyJournal(join(privateDirectory(farm, 'n1'), 'journal'));
  holdJournals(farm, ['n1', 'n2']);
  expect(readdirSync(join(heldDirectory(farm), 'private/n1'))).toEqual([`journal.${journal.size}`]);
  await journal.close();
});

test('a compaction that starts while the zeros are written keeps their line', async () => {
  const path = join(newDirectory(), 'journal');
  const journal = open(path);
  const state: string[] = [];
  let isSnapshotTaken = false;
  function* snapshot() {
    yield* [...state];
    isSnapshotTaken = true;
  }
  let compacted: Promise<boolean> | undefined;
  const { writeFullyAsync } = asyncFs;
  vi.spyOn(asyncFs, 'writeFullyAsync').mockImplementation(async (fd, bytes, offset) => {
    if (bytes[0] === 0) {
      compacted = journal.compactIncrementally(snapshot());
      await vi.waitUntil(() => isSnapshotTaken);
    }
    await writeFullyAsync(fd, bytes, offset);
  });
  await journal.appendAsync([first]);
  state.push(first);
  expect(await compacted).toBe(true);
  await journal.close();
  expect([...readJournal(path)].length).toBe(1);
});
