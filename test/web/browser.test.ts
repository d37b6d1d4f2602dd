// Tests the pure parts of the browser's code: fitting the room, searching, and which power buttons are shown.
import { expect, test } from 'vitest';
import { searchSchool } from '../../src/features/school/browser/search.ts';
import { fitRoom } from '../../src/web/browser/fit.ts';
import { extent, fullCell } from '../../src/web/browser/layout.ts';
import { whyImpossible } from '../../src/web/browser/power-actions.ts';
import type { Account, Lab, Machine, Place, RoomMaps, Use } from '../../src/web/schemas.ts';

const laptop = { width: 930, height: 580, isPhone: false };
const phone = { width: 352, height: 520, isPhone: true };
const namesOf = (count: number): readonly string[] => Array.from({ length: count }, (_, index) => `n${index + 1}`);
const planOf = (columns: number): ReadonlyMap<string, Place> =>
  new Map(namesOf(32).map((name, index) => [name, { column: index % columns, row: Math.floor(index / columns) }]));

test.each([3, 4, 8, 11, 14])('32 PCs in %i columns fit a laptop, and keep their places', (columns) => {
  const { cell, places } = fitRoom(namesOf(32), planOf(columns), laptop, false);
  const { column, row } = extent(places);
  expect(places).toEqual(planOf(columns));
  expect([column * cell.width <= laptop.width, row * cell.height <= laptop.height]).toEqual([true, true]);
});

test('a small room has full tiles, and so does a cluster, which scrolls', () => {
  for (const count of [0, 6, 65]) expect(fitRoom(namesOf(count), new Map(), laptop, false).cell).toEqual(fullCell);
});

test('a phone wraps a wide plan in reading order, but not while it is edited', () => {
  const names = [...namesOf(32)].reverse();
  expect(fitRoom(names, planOf(8), phone, false).places).toEqual(planOf(4));
  expect(fitRoom(names, planOf(8), phone, true).places).toEqual(planOf(8));
  expect(fitRoom(names, planOf(5), phone, false).places).toEqual(planOf(5));
});

const machine = (stage: Machine['stage'], more: Partial<Machine> = {}): Machine => ({
  id: 1,
  address: '10.0.0.1',
  room: 'default',
  mac: '52:54:00:00:00:7a',
  stage,
  isAway: false,
  isStuck: false,
  flags: [],
  ...more,
});

function possibleActions(shown: Machine, method: Use['power'], lab: Lab[string] | undefined): readonly string[] {
  const actions = ['on', 'restart', 'shutdown', 'off', 'cycle'] as const;
  return actions.filter((action) => whyImpossible(action, shown, method, lab) === undefined);
}

test.each([
  ['up', 'wol', undefined, 'restart shutdown'],
  ['off', 'wol', undefined, 'on'],
  ['silent', 'wol', undefined, 'on'],
  ['kernel', 'wol', undefined, ''],
  ['up', 'ipmi', undefined, 'restart shutdown off cycle'],
  ['off', 'redfish', undefined, 'on shutdown off cycle'],
  ['kernel', 'wol', { isRunning: true }, 'off cycle'],
  ['up', 'wol', { isRunning: false }, 'on'],
] as const)('a machine that is %s, with %s and lab %j, has the buttons "%s"', (stage, method, lab, actions) => {
  expect(possibleActions(machine(stage), method, lab).join(' ')).toBe(actions);
});

test('a machine whose MAC address is unknown cannot be woken', () => {
  expect(possibleActions(machine('off', { mac: undefined }), 'wol', undefined)).toEqual([]);
});

const lucja = { login: 'lzolk', fullName: 'Łucja Żółkiewicz', class: '7a' };
const absent = { login: 'jweiss', fullName: 'Jörg Weiß', class: '7a' };
const wei = { login: 'wli', fullName: '李伟', class: '17a' };
const seats: Readonly<Record<string, readonly Account[]>> = { n1: [lucja], n10: [wei], n11: [] };
const room: RoomMaps = {
  machines: new Map(Object.keys(seats).map((name) => [name, machine('up')])),
  uses: new Map(
    Object.entries(seats).map(([name, accounts]) => [name, { image: '', people: [], accounts: [...accounts] }]),
  ),
  strangers: new Map(),
  troubles: new Map(),
  activities: new Map(),
  results: new Map(),
  places: new Map(),
  strayPlaces: new Map(),
  jobs: new Map(),
  files: new Map(),
};
const classes = ['7a', '17a'].map((name) => ({
  name,
  group: `class-${name}`,
  mayHandOut: true,
  pupils: [lucja, absent, wei].filter((each) => each.class === name).map((each) => ({ ...each, mayReset: true })),
}));
classes.push({ name: 'Choir', group: 'class-choir', mayHandOut: true, pupils: [{ ...lucja, mayReset: true }] });

test.each([
  ['Zolkiewicz, lucja', 'n1 lzolk'],
  ['jorg weiss', 'jweiss'],
  ['李', 'n10 wli'],
  ['07 A', 'n1 lzolk jweiss'],
  ['17a', 'n10 wli'],
  ['choir', 'n1 lzolk'],
  ['N1', 'n1'],
  ['00:7a', 'n1 n10 n11'],
  ['nobody', ''],
])('searching for "%s" finds "%s"', (text, expected) => {
  const { machines, pupils } = searchSchool(text, room, classes);
  expect([...machines, ...pupils.map(({ login }) => login)].join(' ')).toBe(expected);
});
