// Tests how farm.yaml's hours and holidays are read, and when a room is open.
import { expect, it } from 'vitest';
import { parseFarm } from '../../../src/config/config.ts';
import { outlookFindings } from '../../../src/features/hours/doctor.ts';
import { formatHoliday, openingAt } from '../../../src/features/hours/schedule.ts';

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
  const farm = farmWith('holidays: 4 Jan', 'UTC', 'hours: [Mon-Fri 08:00-16:00, Sat 09:00-12:00]');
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
    calendars: [],
    offAfterMs: 15_000,
  });
});

const hoursOf = (key: string, text: string) =>
  farmWith(`${key === 'hours' ? '' : 'hours: Mon 08:00-16:00, '}${key}: ${JSON.stringify(text)}`).nodes[0]?.profile
    .hours;

it.each([
  'Mon–Fri 08:00–17:00',
  'Mon — Fri\u00a08:00 − 17:00',
  'Monday-Friday 08:00-17:00',
  'Mondays to Fridays: 8.00 to 17.00',
  'Monday through Friday, from 8 a.m. to 5 p.m.',
  'MO-FR 8-17',
  'Mon.-Fri. 8h-17h00',
  'Mon Tues Weds Thurs & Fri 0800-1700',
  'Mon/Tue 8AM-5PM; Wed, Thu and Fri 08:00:00-17:00:00;',
  'Mon-Wed 08:00-17:00\nThu-Fri 08:00-17:00\nSat-Sun closed\n',
  'Mon-Wed 08:00-17:00 Thu-Fri 08:00-17:00',
])('reads %j as the days from Monday to Friday, from 8 to 17', (text) => {
  expect(hoursOf('hours', text)?.ranges).toEqual([1, 2, 3, 4, 5].map((day) => ({ day, from: 480, to: 1020 })));
});

it.each([
  ['12am-12pm', 0, 12],
  ['12pm-12am', 12, 24],
  ['10pm-2am', 22, 26],
  ['18:00-0:00', 18, 24],
  ['22:00-2:00', 22, 26],
  ['5:00-22:00', 5, 22],
  ['7:00-9:00', 7, 9],
])('reads the times %s as %i to %i', (times, from, to) => {
  expect(hoursOf('hours', `daily ${times}`)?.ranges[0]).toEqual({ day: 1, from: from * 60, to: to * 60 });
});

it('takes a line that lengthens a day, before or after the general one', () => {
  for (const hours of ['Mon-Fri 8-17, Wed 8-20', 'Wed 8-20, Mon-Fri 8-17'])
    expect(openings(farmWith(`hours: "${hours}"`), '2027-01-06T19:00')).toEqual(['2027-01-06 08:00']);
});

it.each([
  ['2027-07-01 – 2027-08-15', '2027-07-01..2027-08-15'],
  ['2027/7/1 to 2027/8/15', '2027-07-01..2027-08-15'],
  ['1st July 2027…15 Aug. 2027', '2027-07-01..2027-08-15'],
  ['July 1, 2027 - August 15, 2027, 2028-01-03', '2027-07-01..2027-08-15 2028-01-03..2028-01-03'],
  ['5 April..2 May', '04-05..05-02'],
  ['24–31 Dec; Sept 1-3, 2027\n', '12-24..12-31 2027-09-01..2027-09-03'],
  ['05-01, 12-25', '05-01..05-01 12-25..12-25'],
  ['01-01', '01-01..01-01'],
  ['2027-07-01/2027-08-15', '2027-07-01..2027-08-15'],
  ['1 May, 2027–05–06', '05-01..05-01 2027-05-06..2027-05-06'],
])('reads the holidays %j', (text, expected) => {
  const holidays = hoursOf('holidays', text)?.holidays.map(({ first, last }) => `${first}..${last}`);
  expect(holidays?.join(' ')).toBe(expected);
});

it('tells the year of a date from a calendar that is named after its year', () => {
  const { hours } = farmWith('hours: Mon 8-12, holidays: [May 6, 2027, 25 Dec, 2027.ics, 2028.ics]').nodes[0]!.profile;
  expect(hours?.holidays.map(formatHoliday)).toEqual(['6 May 2027', '25 Dec']);
  expect(hours?.calendars).toEqual(['2027.ics', '2028.ics']);
});

it.each([
  ['', '', ['1 Feb']],
  ['holidays: 2 Feb', 'holidays: 3 Feb', ['3 Feb', '2 Feb', '1 Feb']],
  ['holidays: 2 Feb', 'holidays: off', []],
  ['holidays: 2 Feb', 'holidays: []', []],
  ['holidays: off', 'holidays: 3 Feb', ['3 Feb']],
])("with %j in its parent and %j, a room adds the farm's holidays up to %j", (parent, own, expected) => {
  const farm = farmWith(`hours: Mon 08:00-16:00, ${parent}`, 'UTC\nholidays: 1 Feb', own);
  expect(farm.nodes[0]?.profile.hours?.holidays.map(formatHoliday)).toEqual(expected);
});

it.each([
  ['hours: Mon-Fri 7:30-5:00', 'write 07:30-17:00 or 07:30-05:00'],
  ['hours: "Mon 8:00-12:00, 1:00-5:00"', 'write 13:00-17:00 or 01:00-05:00'],
  ['hours: Mon 9-5pm', 'am or pm after both times'],
  ['hours: Mon 9am-17pm', '"9am-17pm" is not a range of times'],
  ['hours: [Mon-Fri 07:30-17:00, Sat]', 'not "Sat"'],
  ['hours: [Mon-Fri 08:00-17:00, Wed 08:00-12:00]', 'take its days out of "Mon-Fri 08:00-17:00"'],
  ['hours: [Mon-Sun 08:00-17:00, Sun closed]', '"Sun closed": it changes nothing'],
  ['hours: [Mon 08:00-17:00, off]', 'not "off"'],
  ['hours: Mon-Wed-Fri 08:00-17:00', 'put commas between single days'],
  ['off_after: 15', 'with its unit'],
  ['off_after: "15"', 'with its unit'],
  ['hours: 07:30-17:00', 'Mon-Fri 07:30-17:00'],
  ['hours: Mo-Do 07:30-17:00', '"Do" is not a day'],
  ['hours: T 07:30-17:00', '"T" is not a day'],
  ['hours: Mon 07:30-24:01', 'not a range of times'],
  ['hours: Mon 07:30-07:30', 'a whole day is 00:00-24:00'],
  ['holidays: [2027-02-29]', 'there is no day 2027-02-29'],
  ['holidays: [2027-08-15..2027-07-01]', 'it ends before it begins'],
  ['holidays: [2027-07-01..08-15]', 'give both days a year'],
  ['holidays: [01-05]', 'write `5 Jan` or `1 May`'],
  ['holidays: [01-07..01-09, 2027-12-24]', 'write `7 Jan to 9 Jan` or `1 Jul to 1 Sep`'],
  ['holidays: [12-25, 05-04..02-05]', 'write `4 May to 5 Feb` or `5 Apr to 2 May`'],
  ['holidays: [24-12]', '24-12 has the day first'],
  ['holidays: [05.04.2027]', 'the order of day and month'],
  ['holidays: [5/4]', 'the order of day and month'],
  ['holidays: [05-04-2027..02-05-2027]', 'the order of day and month'],
  ['holidays: [24.12]', 'the order of day and month'],
  ['holidays: 1 May / 8 May', 'a comma between single days, or `to`'],
  ['holidays: 28-3 Jan', 'it ends before it begins'],
  ['holidays: 27 Oct to 3 Oct', 'it ends before it begins'],
  ['holidays: [24. Dez]', 'Dez is not a month'],
  ['holidays: "webcal://example.org/a.ics"', 'farm downloads no calendar'],
  ['holidays: [Easter]', 'expected a day'],
  ['off_after: soon', 'such as 15m'],
])('refuses %s', (profile, message) => {
  expect(() => farmWith(profile)).toThrow(message);
});

it('takes each day of a line once, and refuses a line beyond the limit', () => {
  const line = (count: number) => `hours: "${Array(count).fill('Mon-Sun')} ${Array(count).fill('07:30-17:00')}"`;
  expect(farmWith(line(400)).nodes[0]?.profile.hours?.ranges).toHaveLength(7 * 400);
  expect(() => farmWith(line(1000))).toThrow('expected at most 10000 characters');
});

it.each([
  ['Europe/Bern', 'expected a time zone'],
  ['BST', 'Europe/London'],
  ['GMT', 'Europe/London'],
  ['est', 'America/New_York'],
  ['"+01:00"', 'does not follow daylight saving time'],
  ['UTC+1', 'does not follow daylight saving time'],
  ['New York', 'did you mean America/New_York?'],
  ['Europe/Berln', 'did you mean Europe/Berlin?'],
])('refuses the time zone %s', (zone, message) => {
  expect(() => farmWith('', zone)).toThrow(message);
});

it("spells a time zone as the system's files do", () => {
  expect(farmWith('', 'europe/london').hoursTimeZone).toBe('Europe/London');
});

function outlook(profile: string, now: string): readonly string[] {
  const findings = outlookFindings(
    'profile room',
    farmWith(profile).nodes[0]!.profile.hours!,
    Temporal.PlainDateTime.from(now),
  );
  return findings.map(({ state, message }) => `${state} ${message.replace('profile room ', '')}`);
}

it('doctor shows a week of openings, and the next holidays', () => {
  const profile =
    'hours: "Mon,Wed 13-17,8-12, Sat 22:00-02:00", holidays: [12-24..01-06, 2026-05-01, 29 Feb, 2027-01-13]';
  expect(outlook(profile, '2026-12-30 10:00')).toEqual([
    'ok opens Sat 9 Jan 2027 22:00-02:00 (the next day), Mon 11 Jan 2027 08:00-12:00 and 13:00-17:00',
    'ok has the holidays 24 Dec 2026 to 6 Jan 2027, 13 Jan 2027',
  ]);
  expect(outlook(profile, '2027-01-18 12:00')).toEqual([
    'ok opens Mon 18 Jan 13:00-17:00, Wed 20 Jan 08:00-12:00 and 13:00-17:00, Sat 23 Jan 22:00-02:00 (the next day)',
    'ok has the holidays 24 Dec 2027 to 6 Jan 2028, 29 Feb 2028',
  ]);
});

it('doctor warns of a holiday of more than half a year, and of a room that never opens', () => {
  expect(outlook('hours: Mon 8-12, holidays: 2027-07-01..2028-08-15', '2027-01-18 12:00')).toContain(
    'warn is closed for more than half a year: 1 Jul 2027 to 15 Aug 2028',
  );
  expect(outlook('hours: Mon 8-12, holidays: 1 Feb to 31 Jan', '2027-01-18 12:00')).toContain(
    'warn does not open in the next two years',
  );
});
