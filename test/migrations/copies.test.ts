// A restored farm and a standby's copy are converted before anything reads them.
import { existsSync, mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { systemClock } from '../../src/base/clock.ts';
import { backupDirectory, heldDirectory, stateDirectory } from '../../src/config/directory.ts';
import { currentFormat, recordFormat, storedFormat } from '../../src/config/format.ts';
import { trustInForce } from '../../src/config/trust-in-force.ts';
import { prepareState } from '../../src/features/backup/restored-state.ts';
import { StandbyStore } from '../../src/features/standby/store.ts';
import { takeOver } from '../../src/features/standby/take-over.ts';

const newDirectory = (): string => mkdtempSync(join(tmpdir(), 'farm-copy-'));

/** Fills `directory` as a restore does from the backup of a farm that has served in format 0. */
function restoredIn(directory: string): string {
  for (const each of [backupDirectory, heldDirectory]) mkdirSync(each(directory), { recursive: true });
  writeFileSync(join(stateDirectory(directory), 'observed'), '');
  return directory;
}

it('a restore converts its farm', async () => {
  const farm = restoredIn(newDirectory());
  expect(await prepareState(farm)).toEqual([]);
  expect([storedFormat(farm), trustInForce(farm)]).toEqual([currentFormat, 'open']);
});

it('a restore refuses a newer format', async () => {
  const farm = restoredIn(newDirectory());
  recordFormat(farm, currentFormat + 1);
  await expect(prepareState(farm)).rejects.toThrow('a newer version of farm');
  expect(existsSync(heldDirectory(farm))).toBe(true);
});

it('a take-over converts the copy of an older version before it reads farm.yaml', async () => {
  const store = new StandbyStore(newDirectory());
  const copy = restoredIn(store.slotPath('a'));
  store.copy.write({ slot: 'a', time: 0, term: 1 });
  await expect(takeOver(store.farm, systemClock)).rejects.toThrow('farm.yaml');
  expect([storedFormat(copy), trustInForce(copy)]).toEqual([currentFormat, 'open']);
});
