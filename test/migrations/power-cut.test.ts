// Cuts the power, or lets the disk fail, at each file operation of a server's first start in an old farm.
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, utimesSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { currentFormat } from '../../src/config/format.ts';
import { pathDigest } from '../../src/features/school/handouts/receipts.ts';
import { type Fault, RecordedDisk } from '../support/recorded-disk.ts';
import { makeOldFarm, start } from './old-farm.ts';

const top = mkdtempSync(join(tmpdir(), 'farm-cut-'));
const recorded = join(top, 'recorded');
const cut = join(top, 'cut');
const journals = ['n1', 'gone'].map((node) => `state/private/${node}/journal`);
const receipts = `state/handouts/${process.getuid?.()}/${pathDigest(['sums'])}.json`;
/** The files whose times get into the converted records. A cut does not keep times. */
const dated = ['state/year-undo.json', 'shared/home/ann/Handouts/bea/sums/sheet'];
let disk: RecordedDisk;
let old: string;
/** The files of the old farm that the conversion changes. */
let changed: readonly string[];
let oldFiles: readonly string[];
let converted: ReturnType<typeof contentsOf>;

function copyOldFarm(to: string): void {
  rmSync(to, { recursive: true, force: true });
  cpSync(old, to, { recursive: true, preserveTimestamps: true, verbatimSymlinks: true });
}

function contentsOf(farm: string) {
  const made = ['state/format', 'state/trust', 'state/accounts/imports/0.done.json', receipts];
  const about = (path: string) =>
    existsSync(path) && `${statSync(path).mode.toString(8)} ${readFileSync(path, 'utf8')}`;
  const names = [...changed, ...made, ...journals.map((path) => `${path}.format-1`)];
  return Object.fromEntries(names.map((name) => [name, about(join(farm, name))]));
}

function beginRecording(fault?: Fault): void {
  copyOldFarm(recorded);
  disk.begin(fault);
}

beforeAll(async () => {
  const { directory, version } = await makeOldFarm();
  old = directory;
  changed = [...journals, 'state/year-undo.json', `images/${version}/root.squashfs`];
  utimesSync(join(old, 'state/year-undo.json'), 1000, 1000);
  oldFiles = readdirSync(old, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && !entry.parentPath.includes('/current'))
    .map((entry) => relative(old, join(entry.parentPath, entry.name)));
  copyOldFarm(cut);
  start(cut);
  converted = contentsOf(cut);
  disk = new RecordedDisk(recorded);
});
afterAll(() => disk.end());

it('the conversion changes each of those files, and keeps the journals', () => {
  const before = contentsOf(old);
  for (const name of changed) expect(converted[name], name).not.toBe(before[name]);
  for (const name of journals) expect(converted[`${name}.format-1`]).toBe(before[name]);
  expect(converted[receipts]).toContain(`"source":"${pathDigest(['sums'])}"`);
  expect(converted['state/format']).toContain(` ${currentFormat}\n`);
});

it.each([
  ['nothing', 0],
  ['half', 0.5],
  ['all', 0.999],
])(
  'the next start finishes it after a power cut that leaves %s of what was not synced',
  (_, share) => {
    beginRecording();
    for (const name of oldFiles) disk.adopt(join(recorded, name));
    const first = disk.steps.length;
    start(recorded);
    const count = disk.steps.length;
    expect(count - first).toBeGreaterThan(40);
    for (let step = first; step <= count; step++) {
      copyOldFarm(cut);
      for (const name of oldFiles) rmSync(join(cut, name));
      disk.cut(step, cut, () => share);
      for (const name of dated.filter((each) => existsSync(join(cut, each)))) utimesSync(join(cut, name), 1000, 1000);
      start(cut);
      expect(contentsOf(cut), `cut before ${JSON.stringify(disk.steps[step])}`).toEqual(converted);
    }
  },
  120_000,
);

it.each(['write', 'sync', 'rename'] as const)(
  'a full disk at any %s lets the server start, and the next start finishes',
  (call) => {
    beginRecording();
    start(recorded);
    const count = disk.calls[call];
    expect(count).toBeGreaterThan(5);
    for (let after = 0; after < count; after++) {
      beginRecording({ call, after, code: 'ENOSPC' });
      const { unrecordedTrust } = start(recorded);
      expect(unrecordedTrust ?? readFileSync(join(recorded, 'state/trust'), 'utf8').trim()).toBe('open');
      expect(disk.isWaiting).toBe(false);
      start(recorded);
      expect(contentsOf(recorded), `failure of call ${after}`).toEqual(converted);
    }
  },
  120_000,
);
