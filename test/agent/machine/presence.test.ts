// Tests detection of a console user. Files simulate input devices; test/machines/spreading.test.ts uses a real one.
import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { watchPresence } from '../../../src/agent/machine/presence.ts';
import { readNodeConfig } from '../../../src/agent/settings/openmosix-config.ts';

function room(peopleFirst: string) {
  const devices = mkdtempSync(join(tmpdir(), 'farm-input-'));
  const state = { minutes: 0, hour: 12, people: [1000] };
  const rule = readNodeConfig(new Map(Object.entries({ PEOPLEFIRST: peopleFirst, AWAYAFTER: '2' }))).peopleFirst;
  if (rule === undefined) throw new Error('there is no rule');
  const presence = watchPresence(rule, {
    devices,
    now: () => state.minutes * 60_000,
    date: () => new Date(2026, 0, 1, state.hour),
    people: () => state.people,
  });
  onTestFinished(() => {
    presence.close();
    rmSync(devices, { recursive: true });
  });
  const event = (type: number) =>
    appendFileSync(join(devices, 'event3'), Buffer.from([...Array(16).fill(0), type, ...Array(7).fill(0)]));
  return { state, event, look: presence.poll };
}

test.each([
  ['a key', 1, true],
  ['the mouse', 2, true],
  ['a sensor', 3, false],
  ['a plug', 5, false],
])('an event of %s', (_, type, isSeated) => {
  const { event, look } = room('yes');
  expect(look()).toBe(false);
  event(type);
  expect(look()).toBe(isSeated);
});

test('a new login counts as presence, which expires after AWAYAFTER minutes even without logout', () => {
  const { state, look } = room('yes');
  state.people = [1000, 1001];
  expect([0, 1, 2].map((minutes) => Object.assign(state, { minutes }) && look())).toEqual([true, true, false]);
});

test.each([
  ['07:30-16:00', [false, true, false, false]],
  ['16:00-08:00', [true, false, true, true]],
])('the hours %s are evaluated correctly at 7, 8, 16 and 23 o’clock', (hours, expected) => {
  const { state, event, look } = room(hours);
  event(1);
  expect([7, 8, 16, 23].map((hour) => Object.assign(state, { hour }) && look())).toEqual(expected);
});

test.each([
  ['PEOPLEFIRST', '8-16', /PEOPLEFIRST is "8-16"/],
  ['ADOPT', 'yes', /ADOPT is "yes"/],
])('an invalid %s is refused', (name, value, message) => {
  expect(() => readNodeConfig(new Map([[name, value]]))).toThrow(message);
});
