// Reads holidays as people write them, and refuses dates whose day could be taken for the month. Pure.
import { isoDay } from '../../base/days.ts';
import { daysOf, formatHoliday, type Holiday, isYearly, maxUsualHolidayDays, monthNames } from './schedule.ts';
import { indexOfName, plainSpelling, Unreadable } from './written.ts';

export const expectedHolidays =
  'expected a day such as 2027-05-06, `25 Dec` for every year, a range such as 2027-07-01..2027-08-15, or a file such as holidays.ics';

export interface WrittenHolidays {
  readonly holidays: readonly Holiday[];
  /** The paths of iCalendar files, relative to the farm's directory. */
  readonly calendars: readonly string[];
}

/** The most calendars in one list. */
const maxCalendars = 10;

/** A leap year has every day that recurs. */
const leapYear = '2000';

const dayNumber = String.raw`(?<day>\d\d?)(?:st|nd|rd|th|\.)?`;
const monthWord = String.raw`(?<month>\p{L}{3,}\.?)`;
const spellings = [
  String.raw`(?<year>\d{4})[-/.](?<month>\d\d?)[-/.](?<day>\d\d?)`,
  String.raw`(?<month>\d\d)-(?<day>\d\d)`,
  String.raw`${dayNumber}[ -]?${monthWord}(?:[ ,-](?<year>\d{4}))?`,
  String.raw`${monthWord} ?${dayNumber}(?:[ ,](?<year>\d{4}))?`,
].join('|');
const dayPattern = new RegExp(`^(?:${spellings})$`, 'u');
const anyDay = spellings.replace(/\?<\w+>/g, '?:');
const rangePattern = new RegExp(String.raw`^(${anyDay})(?: ?(?:\.{2,3}|-|/) ?(${anyDay}))?$`, 'u');

/** Reads days, ranges and the names of calendars, with commas or line breaks between them. Throws `Unreadable`. */
export function parseHolidays(written: string): WrittenHolidays {
  const entries = written.split(/[;\n]/).flatMap(splitAtCommas);
  const address = entries.find((entry) => entry.includes('://'));
  if (address !== undefined)
    throw unreadable(
      address,
      "farm downloads no calendar; save it in the farm's directory as holidays.ics, and name that",
    );
  const calendars = entries.filter(isCalendar);
  if (calendars.length > maxCalendars) throw new Unreadable(`expected at most ${maxCalendars} calendars`);
  const dates = entries
    .filter((entry) => entry !== '' && !calendars.includes(entry))
    .map((entry) => ({ entry, holiday: parseHoliday(entry) }));
  const inNumbers = dates.filter(({ entry, holiday }) => isYearly(holiday.first) && !hasMonthName(entry));
  const showsOrder = inNumbers.some(({ holiday }) => withDayFirst(holiday) === undefined);
  for (const { entry, holiday } of inNumbers) {
    const other = withDayFirst(holiday);
    if (other === undefined || formatHoliday(other) === formatHoliday(holiday)) continue;
    if (showsOrder && daysOf(holiday) <= maxUsualHolidayDays) continue;
    const choices = `\`${formatHoliday(holiday)}\` or \`${formatHoliday(other)}\``;
    throw unreadable(entry, `the day could be taken for the month; write ${choices}`);
  }
  return { holidays: dates.map(({ holiday }) => holiday), calendars };
}

function isCalendar(entry: string): boolean {
  return /\.(?:ics|ical)$/i.test(entry);
}

/** The comma of `May 6, 2027` separates nothing. */
function splitAtCommas(line: string): readonly string[] {
  const entries: string[] = [];
  for (const part of line.split(',').map((each) => each.trim())) {
    const continuesDate = entries.length > 0 && /^\d{4}(?![-/.]\d)/.test(plainSpelling(part)) && !isCalendar(part);
    entries.push(continuesDate ? `${entries.pop()}, ${part}` : part);
  }
  return entries;
}

function unreadable(entry: string, why: string): Unreadable {
  return new Unreadable(`${JSON.stringify(entry)}: ${why}`);
}

function hasMonthName(entry: string): boolean {
  return /\p{L}/u.test(plainSpelling(entry));
}

function parseHoliday(entry: string): Holiday {
  const text = plainSpelling(entry)
    .replace(/^(\d\d?)(?:-|\.\.)(\d\d?) (\p{L}+(?: \d{4})?)$/u, '$1 $3..$2 $3')
    .replace(/^(\p{L}+) (\d\d?)(?:-|\.\.)(\d\d?)([ ,]\d{4})?$/u, '$1 $2$4..$1 $3$4');
  const [, firstText, lastText = firstText] = rangePattern.exec(text) ?? [];
  if (firstText === undefined || lastText === undefined) {
    if (!/^\d\d?[-/.]\d/.test(text)) throw new Unreadable(`${expectedHolidays}, not ${JSON.stringify(entry)}`);
    throw unreadable(
      entry,
      'the order of day and month differs between countries; name the month (`24 Dec`), or begin with the year (2027-12-24)',
    );
  }
  const first = parseDay(firstText, entry);
  const last = parseDay(lastText, entry);
  if (isYearly(first) !== isYearly(last)) throw unreadable(entry, 'give both days a year, or neither');
  // Only between dates in the form of ISO 8601 does a slash mean a range.
  if (text.includes('/') && (isYearly(first) || hasMonthName(entry)))
    throw unreadable(entry, 'the slash has two meanings; write a comma between single days, or `to` in a range');
  const isInOneMonth = hasMonthName(entry) && first.slice(0, 'MM'.length) === last.slice(0, 'MM'.length);
  if (last < first && (!isYearly(first) || isInOneMonth)) throw unreadable(entry, 'it ends before it begins');
  return { first, last };
}

function parseDay(text: string, entry: string): string {
  const { year, month = '', day } = dayPattern.exec(text)?.groups ?? {};
  const monthNumber = /^\d/.test(month) ? Number(month) : indexOfName(month, monthNames, 3) + 1;
  if (monthNumber === 0) throw unreadable(entry, `${month} is not a month; write its English name, as in \`24 Dec\``);
  const date = isoDay(Number(year ?? leapYear), monthNumber, Number(day));
  if (date !== undefined) return year === undefined ? date.slice('YYYY-'.length) : date;
  if (monthNumber <= 12) throw unreadable(entry, `there is no day ${text}`);
  throw unreadable(entry, `${text} has the day first; put the month first (12-24), or name it (\`24 Dec\`)`);
}

/** Returns the other meaning of a yearly holiday in numbers, or undefined if it has none. */
function withDayFirst({ first, last }: Holiday): Holiday | undefined {
  if ([first, last].some((day) => Number(day.slice('MM-'.length)) > 12)) return undefined;
  const swapped = (day: string): string => day.split('-').reverse().join('-');
  return { first: swapped(first), last: swapped(last) };
}
