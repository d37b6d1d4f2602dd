// Lists a room's next openings and holidays in words, so that a slip in farm.yaml is seen. Pure.
import {
  formatDay,
  formatHoliday,
  formatTime,
  type Holiday,
  type Hours,
  isHoliday,
  isYearly,
  minutesPerDay,
  type WeeklyRange,
} from './schedule.ts';

/** The days that are searched for openings, which cover every yearly holiday. */
const maxDaysAhead = 2 * 366;
/** The most ranges of one day, and the most holidays, that are listed. */
const maxListed = 6;

/** Returns the open days of the week that begins with the next opening, each as `Mon 11 Jan 07:30-17:00`. */
export function nextOpenings({ ranges, holidays }: Hours, now: Temporal.PlainDateTime): readonly string[] {
  const inOrder = ranges.toSorted((a, b) => a.from - b.from);
  const days: string[] = [];
  for (let ahead = 0, end = maxDaysAhead; ahead < end; ahead++) {
    const date = now.toPlainDate().add({ days: ahead });
    const passed = ahead === 0 ? now.hour * 60 + now.minute : 0;
    const times = inOrder.filter(({ day, to }) => day === date.dayOfWeek % 7 && to > passed);
    if (times.length === 0 || isHoliday(holidays, date)) continue;
    if (days.length === 0) end = ahead + 7;
    const texts = times.slice(0, maxListed).map(formatRange);
    days.push(`${formatDay(date, date.year !== now.year)} ${texts.join(' and ')}`);
  }
  return days;
}

/** Without the remark, `08:00-05:00` looks right to whoever has meant the afternoon. */
function formatRange({ from, to }: WeeklyRange): string {
  return `${formatTime(from)}-${formatTime(to)}${to > minutesPerDay ? ' (the next day)' : ''}`;
}

/** Returns the holidays that have not ended, the earliest first. Each that recurs has its next dates. */
export function comingHolidays(holidays: readonly Holiday[], today: Temporal.PlainDate): readonly Holiday[] {
  const years = [today.year - 1, today.year, today.year + 1];
  const dated = holidays.flatMap((holiday) => {
    const candidates = isYearly(holiday.first) ? years.map((year) => inYear(holiday, year)) : [holiday];
    return candidates.find(({ first, last }) => first <= last && last >= today.toString()) ?? [];
  });
  return dated.sort((a, b) => a.first.localeCompare(b.first));
}

/** Outside a leap year, 29 February begins a holiday on the next day, and ends one on the day before. */
function inYear({ first, last }: Holiday, year: number): Holiday {
  const dated = (day: string, inYear: number, instead: string): string =>
    `${inYear}-${day === '02-29' && !new Temporal.PlainDate(inYear, 1, 1).inLeapYear ? instead : day}`;
  return { first: dated(first, year, '03-01'), last: dated(last, last < first ? year + 1 : year, '02-28') };
}

export function listHolidays(holidays: readonly Holiday[]): string {
  const texts = [
    ...new Set(holidays.map((holiday) => formatHoliday(holiday) + (holiday.name ? ` (${holiday.name})` : ''))),
  ];
  const more = texts.length > maxListed ? `, and ${texts.length - maxListed} more` : '';
  return texts.slice(0, maxListed).join(', ') + more;
}
