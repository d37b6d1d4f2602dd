// Tests how farm.yaml's hours and holidays are read, and when a room is open.
import { expect, it } from 'vitest';
import { parseFarm } from '../../../src/config/config.ts';
import { openingAt } from '../../../src/features/hours/schedule.ts';

function farmWith(profile: string, zone = 'UTC', ofNode = '') {
  return parseFarm(
    `name: lab
hours_time_zone: ${zone}
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
profiles: { default: { ${profile} }, room: { inherit: default, ${ofNode} } }
nodes: { n1: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.0.11, profile: room } }`,
    '/f',
  );
}

/** Returns the openings at these moments in UTC. */
function openings(farm: ReturnType<typeof farmWith>, ...moments: readonly string[]) {
  const schedule = { ...farm.nodes[0]!.profile.hours!, timeZone: farm.hoursTimeZone! };
  return moments.map((moment) => openingAt(schedule, Date.parse(`${moment}Z`)) ?? 'closed');
}

// 4 January 2027 is a Monday.
it.each([
  ['Mon-Fri 07:30-17:00', '2027-01-04T07:29:59', 'closed'],
  ['Mon-Fri 07:30-17:00', '2027-01-04T07:30', '2027-01-04 07:30'],
  ['Mon-Fri 07:30-17:00', '2027-01-08T16:59:59', '2027-01-08 07:30'],
  ['Mon-Fri 07:30-17:00', '2027-01-08T17:00', 'closed'],
  ['Mon-Fri 07:30-17:00', '2027-01-09T12:00', 'closed'],
  ['mon, Wed 8:00-12:00, 13:00-24:00', '2027-01-06T12:30', 'closed'],
  ['mon, Wed 8:00-12:00, 13:00-24:00', '2027-01-06T23:59', '2027-01-06 13:00'],
  ['mon, Wed 8:00-12:00, 13:00-24:00', '2027-01-05T09:00', 'closed'],
  ['Sat-Mon 10:00-11:00', '2027-01-10T10:00', '2027-01-10 10:00'],
  ['Sat 22:00-02:00', '2027-01-10T01:59', '2027-01-09 22:00'],
  ['Sat 22:00-02:00', '2027-01-09T01:00', 'closed'],
])('with %s, %s is in the opening %s', (hours, moment, opening) => {
  expect(openings(farmWith(`hours: "${hours}"`), moment)).toEqual([opening]);
});

it.each([
  [
    '2027-01-05',
    ['2027-01-04T23:00', '2027-01-05T01:00', '2027-01-06T23:00'],
    ['2027-01-05T23:00', '2027-01-06T01:00'],
  ],
  ['2027-01-05..2027-01-07', ['2027-01-08T23:00', '2028-01-06T23:00'], ['2027-01-05T23:00', '2027-01-07T23:00']],
  ['12-24..01-02', ['2027-12-23T23:00', '2028-01-03T23:00'], ['2027-12-24T23:00', '2031-01-02T23:00']],
])('the holiday %s closes the ranges that begin on its days', (holiday, open, closed) => {
  const farm = farmWith(`hours: Mon-Sun 22:00-02:00, holidays: [${holiday}]`);
  expect(openings(farm, ...open)).not.toContain('closed');
  expect(openings(farm, ...closed)).toEqual(closed.map(() => 'closed'));
});

it('follows the wall clock of the time zone, in winter and in summer', () => {
  const berlin = farmWith('hours: Mon-Fri 07:30-17:00', 'Europe/Berlin');
  expect(openings(berlin, '2027-03-26T06:29', '2027-03-26T06:30', '2027-03-29T05:29', '2027-03-29T05:30')).toEqual([
    'closed',
    '2027-03-26 07:30',
    'closed',
    '2027-03-29 07:30',
  ]);
  const auckland = farmWith('hours: Mon 07:30-17:00', 'Pacific/Auckland');
  expect(openings(auckland, '2027-01-03T18:30')).toEqual(['2027-01-04 07:30']);
});

it('opens when the clock has skipped the time, and only once when it repeats it', () => {
  const farm = farmWith('hours: Sun 02:30-06:00', 'Europe/Berlin');
  expect(openings(farm, '2027-03-28T00:59', '2027-03-28T01:00')).toEqual(['closed', '2027-03-28 02:30']);
  expect(openings(farm, '2027-10-31T00:30', '2027-10-31T01:30')).toEqual(['2027-10-31 02:30', '2027-10-31 02:30']);
});

it('inherits each key, takes a list of lines, and `off` cancels the hours', () => {
  const farm = farmWith('holidays: 01-04', 'UTC', 'hours: [Mon-Fri 08:00-16:00, Sat 09:00-12:00]');
  expect(openings(farm, '2027-01-04T10:00', '2027-01-09T10:00')).toEqual(['closed', '2027-01-09 09:00']);
  expect(farmWith('hours: Mon 08:00-16:00', 'UTC', 'hours: off').nodes[0]?.profile.hours).toBeUndefined();
});

it.each([
  'hours: "Mon,Wed 08:00-12:00,13:00-17:00, Sat 09:00-12:00", holidays: "12-25, 12-26"',
  'hours: [Mon,Wed 08:00-12:00,13:00-17:00, Sat 09:00-12:00], holidays: [12-25, 12-26]',
])('reads commas alike with and without brackets: %s', (profile) => {
  const quoted = 'hours: ["Mon,Wed 08:00-12:00,13:00-17:00", "Sat 09:00-12:00"], holidays: ["12-25", "12-26"]';
  const hours = farmWith(profile).nodes[0]?.profile.hours;
  expect([hours?.ranges.length, hours?.holidays.length]).toEqual([5, 2]);
  expect(hours).toEqual(farmWith(quoted).nodes[0]?.profile.hours);
});

it('takes a night that ends at 05:00, `off_after` with its unit, and an empty list of holidays', () => {
  expect(farmWith('hours: Mon 7:30-05:00, off_after: 15s, holidays: []').nodes[0]?.profile.hours).toEqual({
    ranges: [{ day: 1, from: 450, to: 1740 }],
    holidays: [],
    offAfterMs: 15_000,
  });
});

it.each([
  ['hours: Mon-Fri 7:30-5:00', '24-hour clock'],
  ['hours: [Mon-Fri 07:30-17:00, Sat]', 'not "Sat"'],
  ['off_after: 15', 'with its unit'],
  ['off_after: "15"', 'with its unit'],
  ['hours: 07:30-17:00', 'Mon-Fri 07:30-17:00'],
  ['hours: Mo-Fr 07:30-17:00', '"Mo-Fr 07:30-17:00"'],
  ['hours: Mon 07:30-24:01', 'expected days and times'],
  ['hours: Mon 07:30-07:30', 'expected days and times'],
  ['holidays: [2027-02-29]', '"2027-02-29"'],
  ['holidays: [2027-08-15..2027-07-01]', 'expected a day'],
  ['holidays: [2027-07-01..08-15]', 'expected a day'],
  ['off_after: soon', 'such as 15m'],
])('refuses %s', (profile, message) => {
  expect(() => farmWith(profile)).toThrow(message);
});

it('takes each day of a line once, and refuses a line beyond the limit', () => {
  const line = (count: number) => `hours: "${Array(count).fill('Mon-Sun')} ${Array(count).fill('07:30-17:00')}"`;
  expect(farmWith(line(400)).nodes[0]?.profile.hours?.ranges).toHaveLength(7 * 400);
  expect(() => farmWith(line(1000))).toThrow('expected at most 10000 characters');
});

it('refuses an unknown time zone', () => {
  expect(() => farmWith('', 'Europe/Bern')).toThrow('expected a time zone');
});
