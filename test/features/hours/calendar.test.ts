// Tests which days of an iCalendar file close a room, and what happens when the file changes.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { parseFarm } from '../../../src/config/config.ts';
import { readCalendar } from '../../../src/features/hours/calendar.ts';
import { CalendarFiles, calendarProblems } from '../../../src/features/hours/calendar-files.ts';
import { roomHours, roomTimes } from '../../../src/features/hours/room-times.ts';
import { temporaryDirectory } from '../../vfs/fixtures.ts';

/** Each event has spaces between its lines. */
function calendarOf(...events: readonly string[]): string {
  const lines = events.flatMap((event) => ['BEGIN:VEVENT', ...event.split(' '), 'END:VEVENT']);
  return ['BEGIN:VCALENDAR', 'VERSION:2.0', ...lines, 'END:VCALENDAR', ''].join('\r\n');
}

function read(content: string | Buffer, timeoutMs = 60_000) {
  const path = join(temporaryDirectory(), 'a.ics');
  writeFileSync(path, content);
  return readCalendar({ path, from: '2027-01-01', timeZone: 'Europe/Berlin', timeoutMs });
}

const days = (content: string | Buffer) => read(content).holidays.map(({ first, last }) => `${first}..${last}`);
const easter = 'SUMMARY:Easter DTSTART;VALUE=DATE:20270322 DTEND;VALUE=DATE:20270403';

it.each([
  easter,
  'DTSTART:20270322 DTEND:20270403',
  'DTSTART;VALUE=DATE:20270322 DURATION:P12D',
  'DTSTART;TZID=Europe/Berlin:20270322T000000 DTEND;TZID=Europe/Berlin:20270403T000000',
  'DTSTART:20270321T230000Z DTEND:20270402T220000Z',
  'DTSTART:20270322T000000Z DTEND:20270402T235959Z',
  'DTSTART:20270322T000000 DTEND:20270402T235900',
])('%s lasts from 22 March to 2 April', (event) => {
  expect(days(calendarOf(event))).toEqual(['2027-03-22..2027-04-02']);
});

it('reads a calendar as editors save it, and two in one file', () => {
  const text = calendarOf(easter.replace('Easter', 'Frühling'));
  for (const content of [
    `\ufeff${text}`,
    text.replaceAll('\r\n', ' \r\r\n\n'),
    Buffer.from(text, 'latin1'),
    Buffer.from(`\ufeff${text}`, 'utf16le'),
    calendarOf() + text,
  ])
    expect(days(content)).toEqual(['2027-03-22..2027-04-02']);
});

it('repeats events with their exceptions, and leaves out past and cancelled ones', () => {
  const found = days(
    calendarOf(
      'UID:a DTSTART;VALUE=DATE:20100501 RRULE:FREQ=YEARLY EXDATE;VALUE=DATE:20280501',
      'UID:a RECURRENCE-ID;VALUE=DATE:20290501 DTSTART;VALUE=DATE:20290502',
      'UID:b DTSTART;VALUE=DATE:20270601 DTEND;VALUE=DATE:20270601 RDATE;VALUE=DATE:20290501',
      'UID:c DTSTART;VALUE=DATE:20270701 STATUS:CANCELLED',
      'UID:d DTSTART;VALUE=DATE:20190701 DTEND;VALUE=DATE:20190630',
    ),
  );
  expect(found).toEqual(['2027-05-01', '2029-05-02', '2027-06-01', '2029-05-01'].map((day) => `${day}..${day}`));
});

it.each([
  ['a web page', '<!DOCTYPE html>', 'not an iCalendar file'],
  ['half a file', calendarOf(easter).slice(0, -30), 'did not end'],
  ['an event that ends before it begins', calendarOf('DTSTART:20270322 DTEND:20270301'), 'ends before it begins'],
  ['a date with hyphens', calendarOf('SUMMARY:May DTSTART;VALUE=DATE:2027-05-01'), '"May" has an invalid date'],
  ['a day that does not exist', calendarOf('DTSTART:20270222 DTEND:20270231'), 'invalid date in DTEND'],
  ['a rule that follows Easter', calendarOf('DTSTART:20100404 RRULE:FREQ=YEARLY;BYEASTER=0'), 'repeats by BYEASTER'],
  ['a lunar rule', calendarOf('DTSTART:20130210 RRULE:RSCALE=CHINESE;FREQ=YEARLY'), 'repeats by RSCALE'],
  ['a rule for exceptions', calendarOf('DTSTART:20270301 RRULE:FREQ=DAILY EXRULE:FREQ=WEEKLY'), 'repeats by EXRULE'],
  ['a large file', calendarOf('x'.repeat(2 ** 20)), 'larger than 1 MB'],
  ['too many events', calendarOf('DTSTART:20270101T000000 RRULE:FREQ=HOURLY'), 'more than 2000 coming events'],
])('refuses %s', (_kind, content, message) => {
  expect(read(content).error).toContain(message);
});

it('gives up on a rule that has no next day', () => {
  const endless = calendarOf('DTSTART:20270101 RRULE:FREQ=DAILY;BYMONTH=2;BYMONTHDAY=30');
  expect(read(endless, 50).error).toContain('take too long');
});

it('a room follows its calendar, and keeps the holidays of one that is damaged', async () => {
  const directory = temporaryDirectory();
  const farm = parseFarm(
    `name: lab
holidays: [term dates.ics]
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
profiles: { default: { hours: daily 00:00-24:00 } }
nodes: { n1: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.0.11 } }`,
    directory,
  );
  const files = new CalendarFiles(async (request) => readCalendar({ ...request, timeoutMs: 60_000 }));
  const stateOn = async (day: string, content?: string): Promise<string> => {
    if (content !== undefined) writeFileSync(join(directory, 'term dates.ics'), content);
    const instant = Date.parse(`${day}T12:00Z`);
    const calendars = await files.at(farm, instant);
    const [room] = roomTimes(roomHours(farm, calendars), { name: 'UTC', timeZone: 'UTC' }, instant).profiles;
    return [room?.opening ? 'open' : 'closed', ...calendarProblems(calendars).map(({ reason }) => reason)].join('; ');
  };
  expect(await stateOn('2027-04-02')).toBe('open; term dates.ics cannot be read: there is no such file');
  expect(await stateOn('2027-04-02', calendarOf(easter))).toBe('closed');
  expect(await stateOn('2027-04-02', '')).toMatch(/^closed; .* cannot be read/);
  expect(await stateOn('2027-04-03', calendarOf(easter))).toBe('open');
  expect(await stateOn('2027-04-10')).toBe('open; term dates.ics has no more holidays');
  expect(await stateOn('2027-04-10', calendarOf('SUMMARY:Fair DTSTART:20270410T090000 DTEND:20270410T170000'))).toBe(
    'open; term dates.ics has events with a time of day, which close no room: 10 Apr 2027 (Fair)',
  );
});
