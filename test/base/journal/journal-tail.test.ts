// A disk can lose a block of a journal and keep later ones.
import { mkdtempSync, readFileSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterEach, expect, test, vi } from 'vitest';
import * as asyncFs from '../../../src/base/disk/async-fs.ts';
import { Journal, readJournal, replayUndamaged } from '../../../src/base/journal/journal.ts';
import { JournaledMap } from '../../../src/base/journal/journaled-map.ts';

const sectorBytes = 512;
const newPath = () => join(mkdtempSync(join(tmpdir(), 'farm-test-')), 'journal');
const open = (path: string) => Journal.open<string>(path, () => {});

/** Zeroes the rest of a sector. */
function punchHole(path: string, at: number): void {
  const bytes = readFileSync(path);
  writeFileSync(path, bytes.fill(0, at, Math.min(bytes.length, at - (at % sectorBytes) + sectorBytes)));
}

afterEach(() => void vi.restoreAllMocks());

test('a hole among unsynced lines ends the journal, which keeps every line before it and goes on', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  const line = fc.oneof(fc.nat(600), fc.nat(70_000)).map((length) => 'x'.repeat(length));
  const batches = fc.array(fc.array(line, { minLength: 1, maxLength: 4 }), { minLength: 1, maxLength: 3 });
  await fc.assert(
    fc.property(batches, batches, fc.nat(), async (synced, unsynced, place) => {
      const path = newPath();
      const journal = open(path);
      for (const batch of synced) await journal.appendAsync(batch).then(() => journal.stable());
      const { size } = journal;
      for (const batch of unsynced) journal.appendAll(batch);
      await journal.close();
      const hole = size + (place % (journal.size - size));
      const intactLines = readFileSync(path, 'latin1').slice(0, hole).split('\n').length - 1;
      punchHole(path, hole);
      const dropsLines = readFileSync(path).includes('\n', hole);
      warn.mockClear();
      const reopened = open(path);
      expect(warn).toHaveBeenCalledTimes(Number(dropsLines));
      reopened.append('next');
      await reopened.close();
      expect([...readJournal(path)]).toEqual([...[...synced, ...unsynced].flat().slice(0, intactLines), 'next']);
    }),
  );
});

test.each<[string, (journal: Journal<string>, lines: readonly string[]) => Promise<void>]>([
  ['a compaction', async (journal, lines) => journal.compact(lines)],
  [
    'syncs that always had a new line behind them',
    async (journal, lines) => {
      for (const line of lines) {
        const synced = journal.stable();
        journal.append(line);
        await synced;
      }
    },
  ],
])('a hole among the lines of %s is damage, and nothing is cut off', async (_, write) => {
  const path = newPath();
  const journal = open(path);
  await write(journal, Array(12).fill('x'.repeat(200)));
  await journal.close();
  punchHole(path, sectorBytes);
  expect(() => open(path)).toThrow(/line 3 is not valid JSON/);
  expect(readFileSync(path)).toHaveLength(journal.size);
});

test.each([1000, 100])('nothing is acknowledged behind %i bytes that have left the cache unwritten', async (length) => {
  const path = newPath();
  writeFileSync(path, `"${'x'.repeat(length)}"\n`);
  const journal = open(path);
  punchHole(path, 0);
  journal.append('next');
  await expect(journal.stable()).rejects.toThrow(/have not reached the disk/);
  journal.compact(['from memory']);
  await journal.close();
  expect([...readJournal(path)]).toEqual(['from memory']);
});

test.each(['set', 'close'] as const)('a record that a full disk has refused is stored by the next %s', async (next) => {
  const path = newPath();
  const records = new JournaledMap<string>(path, String, String);
  vi.spyOn(Journal.prototype, 'appendAll').mockImplementationOnce(() => {
    throw new Error('no space left');
  });
  await expect(records.set(['logout'])).rejects.toThrow('no space left');
  await records[next](['other']);
  expect([...readJournal(path)]).toContain('logout');
  await records.close();
});

test('a journal that gets no line keeps its time of change', async () => {
  const path = newPath();
  writeFileSync(path, '"old"\n');
  utimesSync(path, 1, 1);
  const journal = open(path);
  journal.appendAll([]);
  await journal.close();
  expect(statSync(path).mtimeMs).toBe(1000);
});

test('a disk that has no room to overwrite the tail still syncs, and gets the tail later', async () => {
  const path = newPath();
  writeFileSync(path, '"old"\n');
  const journal = open(path);
  const full = Object.assign(new Error('no space left'), { code: 'ENOSPC', errno: -28, syscall: 'write' });
  const write = vi.spyOn(asyncFs, 'writeFullyAsync').mockRejectedValueOnce(full);
  journal.appendAll([]);
  await journal.stable();
  journal.append('next');
  await journal.close();
  expect(write.mock.calls.map(([, bytes]) => String(bytes))).toEqual(['"old"\n', '"old"\n']);
});

test('a reader that skips damaged lines is told of a hole, and keeps the lines behind it', async () => {
  const path = newPath();
  const journal = open(path);
  journal.appendAll(['first', 'x'.repeat(2000), 'last']);
  await journal.close();
  punchHole(path, sectorBytes);
  const replay = vi.fn();
  const damaged = vi.fn();
  const reopened = Journal.open(path, replay, damaged);
  reopened.append('next');
  await reopened.close();
  replayUndamaged(path, replay, damaged);
  expect(replay.mock.calls.flat()).toEqual(['first', 'last', 'first', 'last', 'next']);
  expect(damaged).toHaveBeenCalledTimes(2);
});
