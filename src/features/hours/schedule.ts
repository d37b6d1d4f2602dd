// Reads opening hours and holidays, and tells whether a room is open at a given moment. Pure.
//
// Everything is compared in wall-clock time, so daylight saving time needs no rule of its own. An opening at a time that
// is skipped begins when the clock has passed it, and an hour that is repeated belongs to the same opening.
import { isoDay } from '../../base/days.ts';

export const dayNames = ['Sun', 'Mon', 'Tue', 'Wed', 'Thu', 'Fri', 'Sat'] as const;
const minutesPerDay = 24 * 60;

/** Times are minutes after the midnight that begins `day`, so `to` exceeds a day if the range passes midnight. */
export interface WeeklyRange {
  /** 0 is Sunday. */
  readonly day: number;
  readonly from: number;
  readonly to: number;
}

/** Both days are included. They are `2027-12-24`, or `12-24` for every year. */
export interface Holiday {
  readonly first: string;
  readonly last: string;
}

export interface Schedule {
  readonly ranges: readonly WeeklyRange[];
  readonly holidays: readonly Holiday[];
  /** An IANA name, such as `Europe/Berlin`, or an offset. */
  readonly timeZone: string;
}

/** Reads a line such as `Mon-Wed,Fri 07:30-12:00,13:00-17:00`. Returns undefined if it is malformed. */
export function parseHours(line: string): readonly WeeklyRange[] | undefined {
  const [, dayList, timeList] = /^([a-z][a-z, -]*?) +(\d.*)$/i.exec(line.trim()) ?? [];
  const days = parseList(dayList, parseDays)?.flat();
  const times = parseList(timeList, parseTimes);
  return times && days && [...new Set(days)].flatMap((day) => times.map((range) => ({ day, ...range })));
}

function parseList<Item>(list: string | undefined, parse: (text: string) => Item | undefined): Item[] | undefined {
  const items = list?.split(',').map((text) => parse(text.trim()));
  return items?.every((item) => item !== undefined) ? items : undefined;
}

/** A range may pass the weekend, as `Sat-Mon` does. */
function parseDays(text: string): readonly number[] | undefined {
  const numbers = text
    .split('-')
    .map((word) => dayNames.findIndex((name) => name.toLowerCase() === word.toLowerCase()));
  const [first = -1, last = first] = numbers;
  if (numbers.length > 2 || numbers.includes(-1)) return undefined;
  return Array.from({ length: ((last - first + 7) % 7) + 1 }, (_, index) => (first + index) % 7);
}

function parseTimes(text: string): Omit<WeeklyRange, 'day'> | undefined {
  const match = /^(\d\d?):([0-5]\d)-(\d\d?):([0-5]\d)$/.exec(text);
  if (match === null) return undefined;
  const from = Number(match[1]) * 60 + Number(match[2]);
  const to = Number(match[3]) * 60 + Number(match[4]);
  if (from >= minutesPerDay || to > minutesPerDay || from === to) return undefined;
  // `7:30-5:00` is meant to end in the afternoon, so a range that passes midnight must say `05:00`.
  if (to < from && match[3]?.length === 1) return undefined;
  return { from, to: to > from ? to : to + minutesPerDay };
}

/** Reads a day, or two with `..` between them. Returns undefined if that is malformed. */
export function parseHoliday(text: string): Holiday | undefined {
  const days = text.split('..').map((day) => day.trim());
  const [first = '', last = first] = days;
  if (days.length > 2 || !days.every(isDay) || first.length !== last.length) return undefined;
  return isYearly(first) || first <= last ? { first, last } : undefined;
}

function isYearly(day: string): boolean {
  return day.length === 'MM-DD'.length;
}

function isDay(text: string): boolean {
  // A leap year has every day that recurs.
  const [, year = '2000', month, day] = /^(?:(\d{4})-)?(\d\d)-(\d\d)$/.exec(text) ?? [];
  return isoDay(Number(year), Number(month), Number(day)) !== undefined;
}

function includesDay({ first, last }: Holiday, date: string): boolean {
  const day = isYearly(first) ? date.slice('YYYY-'.length) : date;
  // A yearly range may pass New Year.
  return first <= last ? first <= day && day <= last : first <= day || day <= last;
}

/** Returns the time on the wall in `timeZone`. Throws `RangeError` for an unknown zone. */
export function wallTime(instant: number, timeZone: string): Temporal.PlainDateTime {
  return Temporal.Instant.fromEpochMilliseconds(Math.floor(instant)).toZonedDateTimeISO(timeZone).toPlainDateTime();
}

/** Formats a time as `2027-01-05 07:30`. */
export function formatWallTime(time: Temporal.PlainDateTime): string {
  return time.toString({ smallestUnit: 'minute' }).replace('T', ' ');
}

/**
 * Returns the beginning of the range that includes `instant`, which names this opening, or undefined if the room is
 * closed. A range belongs to the day on which it begins, also for holidays.
 */
export function openingAt({ ranges, holidays, timeZone }: Schedule, instant: number): string | undefined {
  const now = wallTime(instant, timeZone);
  const { hour, minute, dayOfWeek } = now;
  return ranges
    .flatMap(({ day, from, to }) => {
      const sinceMidnight = ((dayOfWeek - day + 7) % 7) * minutesPerDay + hour * 60 + minute;
      return sinceMidnight < from || sinceMidnight >= to ? [] : now.subtract({ minutes: sinceMidnight - from });
    })
    .filter((beginning) => !holidays.some((holiday) => includesDay(holiday, beginning.toPlainDate().toString())))
    .map(formatWallTime)
    .sort()
    .at(-1);
}
