// Tests the state that the agent keeps across restarts, and that each start gets a new incarnation.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { readNodeConfig } from '../../../src/agent/settings/openmosix-config.ts';
import { nextIncarnation, openState, parseState } from '../../../src/agent/settings/persistent-state.ts';
import { noFlags } from '../../../src/cluster/entry.ts';

let directory: string;
const events: string[] = [];
const log = (_level: string, event: string) => void events.push(event);
const open = (config: Readonly<Record<string, string>> = {}) =>
  openState(directory, readNodeConfig(new Map(Object.entries(config))).configured, log);
/** Waits until the state is written to the file. */
const kept = async (opening: ReturnType<typeof open>) => {
  const state = await opening;
  await state.settled(1000);
  return state;
};

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'farm-state-'));
  events.length = 0;
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

describe('the state of the agent', () => {
  test('survives a restart, with a higher incarnation', async () => {
    const first = await open({ MOSGATES: '1' });
    const speed = { value: 12_345, hardware: 'Pentium x 1', set: true };
    first.set({ speed, flags: { ...noFlags, stay: true, block: true }, gateways: 2 });
    first.set({ discoveredId: 77 });
    await first.settled(1000);
    const second = await open({ MOSGATES: '1' });
    expect(second.get()).toMatchObject({
      speed,
      flags: { stay: true, block: true, quiet: false },
      gateways: 2,
      discoveredId: 77,
    });
    expect(second.get().incarnation).toBeGreaterThan(first.get().incarnation);
    await second.settled(1000);
    expect(events).toEqual([]);
  });

  test('is initialised from openmosix.config', async () => {
    const state = await kept(open({ MIGRATE: 'no', BLOCK: 'yes', MFS: 'yes', NODESPEED: '7000', MOSGATES: '1' }));
    expect(state.get()).toMatchObject({
      flags: { stay: true, block: true, nomfs: false },
      gateways: 1,
      speed: { value: 7000, set: true },
    });
    expect(readNodeConfig(new Map([['MYOMID', '5']])).id).toBe(5);
    expect(() => readNodeConfig(new Map([['NODESPEED', 'fast']]))).toThrow('NODESPEED is "fast"');
  });

  test('applies only the openmosix.config values that changed since the last start', async () => {
    const first = await open({ MIGRATE: 'no', NODESPEED: '7000' });
    first.set({ flags: { ...first.get().flags, stay: false, lstay: true }, gateways: 2 });
    await first.settled(1000);
    const second = await kept(open({ MIGRATE: 'no', BLOCK: 'yes', NODESPEED: '9000' }));
    expect(second.get()).toMatchObject({
      flags: { stay: false, lstay: true, block: true },
      gateways: 2,
      speed: { value: 9000 },
    });
    const third = await kept(open({ MOSGATES: '1' }));
    expect(third.get()).toMatchObject({
      flags: { stay: false, lstay: true, block: false },
      gateways: 1,
      speed: undefined,
    });
  });

  test('is read from an old format without openmosix.config values, in which case that file wins', async () => {
    writeFileSync(
      join(directory, 'state.json'),
      JSON.stringify({ incarnation: 5, flags: { lstay: true }, gateways: 2 }),
    );
    const state = await kept(open({ BLOCK: 'yes' }));
    expect(state.get()).toMatchObject({ flags: { lstay: true, block: true }, gateways: 2 });
    expect(events).toEqual([]);
  });

  test.each(['', '{', '[]', 'null', '{"incarnation":-1}', '{"incarnation":1,"flags":{},"gateways":9}'])(
    'is reported and reset if the file contains %j',
    async (text) => {
      writeFileSync(join(directory, 'state.json'), text);
      const state = await open();
      await state.settled(1000);
      expect(events).toEqual(['state.unreadable']);
      expect(parseState(JSON.parse(readFileSync(join(directory, 'state.json'), 'utf8')))).toEqual(state.get());
    },
  );

  test('is reported if it cannot be written', async () => {
    rmSync(directory, { recursive: true });
    writeFileSync(directory, 'a file');
    const state = await open();
    state.set({ gateways: 1 });
    await state.settled(1000);
    expect(state.get().gateways).toBe(1);
    expect(events).toContain('state.unkept');
  });
});

test('incarnations increase even if the clock steps back, and are unique even if the file is lost', () => {
  const later = nextIncarnation(0, 2_000_000_000_000);
  expect(nextIncarnation(later, 1_000_000_000_000)).toBe(later + 1);
  const lost = Array.from({ length: 20 }, () => nextIncarnation(0, 1_700_000_000_000));
  expect(new Set(lost).size).toBeGreaterThan(18);
  expect(Number.isSafeInteger(nextIncarnation(0, 4_000_000_000_000))).toBe(true);
});
