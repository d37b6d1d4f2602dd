// What a starting server makes of old trees, records and locks.
import { spawnSync } from 'node:child_process';
import { appendFileSync, existsSync, lstatSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { bootId } from '../../src/base/process-start.ts';
import { loadFarm } from '../../src/config/config.ts';
import { privateDirectory } from '../../src/config/directory.ts';
import { ImportLog } from '../../src/features/school/history/import-log.ts';
import { Images } from '../../src/image-store/images.ts';
import { oldTrees } from '../../src/migrations/trees/convert-tree.ts';
import { makeImage } from '../support/made-image.ts';
import { TestNode } from '../vfs/updates/node.ts';
import { makeOldFarm, start, yearRecord } from './old-farm.ts';

function eventsOfStart(directory: string): readonly string[] {
  const events: string[] = [];
  start(directory, (_level, event, fields) => events.push(`${event} ${fields?.['node']}`));
  return events;
}

async function filesOf(directory: string, name: string, version: string): Promise<readonly unknown[]> {
  const node = new TestNode(privateDirectory(directory, name));
  await node.boot(new Images(directory, []).base(version));
  return Promise.all([node.text('/etc/key'), node.has('/etc/other')]).finally(() => node.close());
}

it('converts each tree once, also that of a removed node', async () => {
  const { directory, version } = await makeOldFarm();
  expect(eventsOfStart(directory)).toEqual(['private.converted gone', 'private.converted n1']);
  expect(eventsOfStart(directory)).toEqual([]);
  for (const name of ['n1', 'gone']) expect(await filesOf(directory, name, version)).toEqual([`of ${name}`, false]);
});

it('leaves a damaged tree as it is, and converts it after the repair', async () => {
  const { directory } = await makeOldFarm();
  const journal = join(privateDirectory(directory, 'n1'), 'journal');
  const intact = readFileSync(journal, 'utf8');
  appendFileSync(journal, '["damaged"]\n');
  expect(eventsOfStart(directory)).toEqual(['private.converted gone', 'private.unconverted n1']);
  expect(readFileSync(journal, 'utf8')).toBe(`${intact}["damaged"]\n`);
  writeFileSync(journal, intact);
  expect(eventsOfStart(directory)).toEqual(['private.converted n1']);
});

it('waits for an image if the booted version is gone, and then carries the files over', async () => {
  const { directory, version } = await makeOldFarm();
  renameSync(join(directory, 'images', version), join(directory, 'removed'));
  expect(eventsOfStart(directory)).toEqual(['private.unconverted gone', 'private.unconverted n1']);
  const files = { 'etc/added': 'new', 'etc/key': 'new', 'etc/other': 'new' };
  const next = await makeImage(join(directory, 'images'), { name: 'old', files });
  start(directory);
  expect(oldTrees(directory)).toEqual([]);
  expect(await filesOf(directory, 'n1', `old/${next}`)).toEqual(['of n1', false]);
});

it("makes an import of the last new year's record", async () => {
  const { directory } = await makeOldFarm();
  start(directory);
  const log = new ImportLog(loadFarm(directory));
  expect(log.list().map((entry) => log.read(entry))).toMatchObject([{ ...yearRecord, isNewYear: true }]);
  expect(existsSync(join(directory, 'state/year-undo.json'))).toBe(false);
});

it('starts with a damaged record, which the history then reports', async () => {
  const { directory } = await makeOldFarm();
  writeFileSync(join(directory, 'state/year-undo.json'), '{"vers');
  start(directory);
  const log = new ImportLog(loadFarm(directory));
  expect(() => log.list().map((entry) => log.read(entry))).toThrow('0.done.json is damaged');
});

it('removes a lock that is a symlink, unless its holder runs', async () => {
  const { directory } = await makeOldFarm();
  const targets = {
    'running.lock': `${hostname()} ${process.pid} 1 ${bootId()}`,
    'foreign.lock': 'some/file',
    'ended.lock': `${hostname()} ${spawnSync('true').pid} 1 ${bootId()}`,
    'rebooted.lock': `${hostname()} ${process.pid} 1 00000000-0000-4000-8000-000000000000`,
    'state/failed-over.lock': `other-server ${process.pid} 1 ${bootId()}`,
  };
  for (const [name, target] of Object.entries(targets)) symlinkSync(target, join(directory, name));
  start(directory);
  const left = Object.keys(targets).filter((name) => lstatSync(join(directory, name), { throwIfNoEntry: false }));
  expect(left).toEqual(['running.lock', 'foreign.lock']);
});
