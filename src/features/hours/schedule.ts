// Tells whether a room is open at a given moment, and formats its days and times. Pure.
//
// Everything is compared in wall-clock time, so daylight saving time needs no rule of its own. An opening at a time that
// is skipped begins when the clock has passed it, and an hour that is repeated belongs to the same opening.

export const dayNames = ['Sun', 'Mon', 'Tue', 'Wed', 'Thu', 'Fri', 'Sat'] as const;
export const monthNames = [
  'January',
  'February',
  'March',
  'April',
  'May',
  'June',
  'July',
  'August',
  'September',
  'October',
  'November',
  'December',
] as const;
export const minutesPerDay = 24 * 60;

/** A holiday of more days than this, which are half a year, is probably a slip. */
export const maxUsualHolidayDays = 183;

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
  /** The title of a calendar's event. */
  readonly name?: string;
}

export interface Hours {
  readonly ranges: readonly WeeklyRange[];
  readonly holidays: readonly Holiday[];
}

export interface Schedule extends Hours {
  /** An IANA name, such as `Europe/Berlin`, or an offset. */
  readonly timeZone: string;
}

export function isYearly(day: string): boolean {
  return day.length === 'MM-DD'.length;
}

export function isHoliday(holidays: readonly Holiday[], date: Temporal.PlainDate): boolean {
  const whole = date.toString();
  return holidays.some(({ first, last }) => {
    const day = isYearly(first) ? whole.slice('YYYY-'.length) : whole;
    // A yearly range may pass New Year.
    return first <= last ? first <= day && day <= last : first <= day || day <= last;
  });
}

/** A yearly day is taken in a leap year, which has all of them. */
function dateOf(day: string): Temporal.PlainDate {
  return Temporal.PlainDate.from(isYearly(day) ? `2000-${day}` : day);
}

export function daysOf({ first, last }: Holiday): number {
  return dateOf(first).until(dateOf(last)).days + (last < first ? 367 : 1);
}

function dayAndMonth({ day, month }: Temporal.PlainDate): string {
  return `${day} ${monthNames[month - 1]?.slice(0, 3)}`;
}

/** Formats a day as `Mon 11 Jan`, or `Mon 11 Jan 2027`. */
export function formatDay(date: Temporal.PlainDate, withYear: boolean): string {
  return `${dayNames[date.dayOfWeek % 7]} ${dayAndMonth(date)}${withYear ? ` ${date.year}` : ''}`;
}

/** Formats a holiday as farm.yaml may have it: `24 Dec to 6 Jan`, or `6 May 2027`. */
export function formatHoliday({ first, last }: Holiday): string {
  const format = (day: string): string => dayAndMonth(dateOf(day)) + (isYearly(day) ? '' : ` ${dateOf(day).year}`);
  return first === last ? format(first) : `${format(first)} to ${format(last)}`;
}

/** Formats a time of a `WeeklyRange` as `07:30`. The midnight that ends the day is `24:00`. */
export function formatTime(minutes: number): string {
  if (minutes === minutesPerDay) return '24:00';
  return new Temporal.PlainTime().add({ minutes }).toString({ smallestUnit: 'minute' });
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
    .filter((beginning) => !isHoliday(holidays, beginning.toPlainDate()))
    .map(formatWallTime)
    .sort()
    .at(-1);
}
