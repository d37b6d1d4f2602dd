// The rules of a standby that need no second machine. test/interop/features/standby/standby.test.ts has two.

import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { mac } from '../../../src/base/addresses.ts';
import { systemClock } from '../../../src/base/clock.ts';
import { requireInCharge } from '../../../src/feature.ts';
import { whileServer } from '../../../src/features/slurm/while-server.ts';
import { decodeClaim, encodeClaim } from '../../../src/features/standby/claim.ts';
import { standbyFinding } from '../../../src/features/standby/findings.ts';
import { receive } from '../../../src/features/standby/receive.ts';
import {
  passwordFile,
  standbyFile,
  supersededFile,
  termFile,
  writePrivateFile,
} from '../../../src/features/standby/records.ts';
import { StandbyStore } from '../../../src/features/standby/store.ts';
import { isNewerThanCopy } from '../../../src/features/standby/take-over-call.ts';
import { command } from '../../support/farm-under-test.ts';
import { features } from '../../support/features.ts';

const minute = 60_000;
const newDirectory = (): string => mkdtempSync(join(tmpdir(), 'standby-'));

it('a claim counts only if it is whole and signed with the key', () => {
  const key = Buffer.from('ours');
  const frame = encodeClaim(mac('52:54:00:00:00:01'), 1_800_000_000_000, key);
  expect(decodeClaim(Buffer.concat([frame, Buffer.alloc(6)]), key)).toBe(1_800_000_000_000);
  expect(decodeClaim(frame, Buffer.from('theirs'))).toBeUndefined();
  expect(decodeClaim(frame.subarray(0, 53), key)).toBeUndefined();
  expect(decodeClaim(frame.fill(0xff, 15, 16), key)).toBeUndefined();
});

it.each([
  ['long before the copy', 90, false],
  ['so shortly before the copy that its boot may have ended after it', 99, true],
  ['between copy and take-over', 105, true],
  ['from the new server', 111, false],
  ['at no known time', Number.NaN, false],
])('a node that booted %s', (_when, start, reboots) => {
  const term = { number: 2, takeOver: { copyTime: 100 * minute, time: 110 * minute } };
  expect(isNewerThanCopy(term, start * minute, (start + 0.5) * minute)).toBe(reboots);
  expect(isNewerThanCopy({ number: 1 }, start * minute, start * minute)).toBe(false);
});

it.each([
  [{ copyTime: 50 * minute }, 'ok', 'dates from 1970-01-01 00:50 UTC'],
  [{ copyTime: 39 * minute }, 'warn', 'out of date'],
  [{}, 'warn', 'no copy of the farm yet'],
  [{ host: undefined }, 'warn', 'no standby since it was taken over'],
  [{ copyTime: 50 * minute, otherVersion: '9.9.9' }, 'warn', '9.9.9'],
])('the doctor finds a standby with %j %s', (standby, state, message) => {
  const farm = newDirectory();
  expect(standbyFinding(farm, 60 * minute)).toBeUndefined();
  standbyFile(farm).write({ host: 'two', directory: '/srv/lab', addresses: [], ...standby });
  expect(standbyFinding(farm, 60 * minute)).toMatchObject({ state, message: expect.stringContaining(message) });
});

describe('a machine that is asked to be the standby', () => {
  const prepare = (directory: string, password: string, term: number) =>
    receive(directory, { step: 'prepare', password, term, syncs: 0, addresses: [], ageMs: 0 }, '1.0.0', systemClock);

  it('keeps its copy from a farm that was installed again, and from an earlier server', async () => {
    const store = new StandbyStore(newDirectory());
    writePrivateFile(store.passwordFile, 'ours');
    store.copy.write({ slot: 'a', time: 0, term: 5 });
    await expect(prepare(store.farm, 'theirs', 5)).rejects.toThrow('holds another farm');
    await expect(prepare(store.farm, 'ours', 4)).rejects.toThrow('a server that took over after this one');
    expect(store.password()).toBe('ours');
  });

  it('takes no sync from a server that was set back, until init has set the copy aside', async () => {
    const store = new StandbyStore(newDirectory());
    writePrivateFile(store.passwordFile, 'ours');
    writePrivateFile(join(store.slotPath('a'), 'essay'), 'newer');
    store.copy.write({ slot: 'a', time: 0, term: 1, syncs: 8 });
    const ask = (step: 'check' | 'prepare', syncs: number) =>
      receive(store.farm, { step, password: 'ours', term: 1, syncs, addresses: [], ageMs: 0 }, '1.0.0', systemClock);
    await ask('prepare', 8);
    await expect(ask('check', 7)).rejects.toThrow('a newer copy');
    expect(JSON.stringify(await ask('prepare', 7))).toContain('former-1970-01-01T000000-copy');
    expect(readdirSync(join(store.path, 'former-1970-01-01T000000-copy'))).toEqual(['essay']);
    await ask('check', 7);
  });

  it('warns in farm standby status once its copy is out of date', () => {
    const store = new StandbyStore(newDirectory());
    const statusAt = (ageMs: number) => {
      store.copy.write({ slot: 'a', time: Date.now() - ageMs, term: 1 });
      return spawnSync(process.execPath, [command, '-C', store.farm, 'standby', 'status'], { encoding: 'utf8' });
    };
    expect([statusAt(minute), statusAt(21 * minute)]).toMatchObject([
      { status: 0, stderr: '' },
      { status: 0, stderr: expect.stringContaining('out of date') },
    ]);
  });

  it('stays the server if it has taken over, or serves another farm', async () => {
    const farm = newDirectory();
    writeFileSync(join(farm, 'farm.yaml'), '');
    await expect(prepare(farm, 'ours', 4)).rejects.toThrow('holds another farm');
    writePrivateFile(passwordFile(farm), 'ours');
    termFile(farm).write({ number: 5 });
    expect(await prepare(farm, 'ours', 4)).toEqual({ role: 'server', term: 5 });
    expect(readdirSync(farm)).toEqual(['farm.yaml', 'state']);
  });
});

it('a service beside the server stops when another machine takes over', async () => {
  const farm = newDirectory();
  const running = whileServer(
    () => requireInCharge(features, farm),
    new AbortController().signal,
    async (signal) => {
      supersededFile(farm).write({ term: 2 });
      await once(signal, 'abort');
    },
  );
  await expect(running).rejects.toMatchObject({ code: 'standby.superseded' });
});
