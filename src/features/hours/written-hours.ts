// Reads opening hours as people write them, and refuses those that have two meanings. Pure.
import { dayNames, formatTime, minutesPerDay, type WeeklyRange } from './schedule.ts';
import { indexOfName, plainSpelling, Unreadable } from './written.ts';

export const expectedHours = 'expected days and times, such as `Mon-Fri 07:30-17:00` or `Sat 22:00-02:00`, or off';

const wholeDayNames = ['Sunday', 'Monday', 'Tuesday', 'Wednesday', 'Thursday', 'Friday', 'Saturday'];

/** A range such as `2:00-6:00` that begins before this hour is more likely meant for the afternoon. */
const firstMorningHour = 7;

/** Some days and their times. A line such as `Sun closed` has no ranges. */
interface Line {
  readonly text: string;
  readonly days: readonly number[];
  readonly ranges: readonly WeeklyRange[];
}

interface Time {
  readonly minutes: number;
  readonly hasAmOrPm: boolean;
  /** True for `5:00`, which may also be meant for the afternoon, unlike `05:00`. */
  readonly isOneDigit: boolean;
}

/** Reads lines such as `Mon-Wed,Fri 07:30-12:00,13:00-17:00`, one after the other. Throws `Unreadable`. */
export function parseHours(written: string): readonly WeeklyRange[] {
  const text = plainSpelling(written.replace(/[;\n&+/]|\band\b/gi, ','))
    .replace(/(?<=\d) ?([ap])\.?m\b\.?/gi, '$1m')
    .replace(/,+/g, ',')
    .replace(/^,|,$/g, '');
  const lines = text.split(/(?<=\d|\d[ap]m|\dh|closed|off)[ ,](?=\p{L})/iu).map(parseLine);
  for (const line of lines) refuseException(line, lines);
  return lines.flatMap(({ ranges }) => ranges);
}

function unreadable(line: string, why: string): Unreadable {
  return new Unreadable(`${JSON.stringify(line)}: ${why}`);
}

function parseLine(text: string): Line {
  const [, dayList, timeList] = /^(\p{L}[\p{L}., -]*?)[ ,:]*(?:from )?(\d.*|closed|off)$/iu.exec(text) ?? [];
  if (dayList === undefined || timeList === undefined)
    throw new Unreadable(`${expectedHours}, not ${JSON.stringify(text)}`);
  const dayRanges = dayList.replace(/\b(?:daily|every ?day)\b/gi, 'Mon-Sun').split(/[ ,]/);
  const days = [...new Set(dayRanges.flatMap((each) => parseDays(each, text)))];
  const times = /^\d/.test(timeList) ? timeList.split(/[ ,]/).map((each) => parseTimes(each, text)) : [];
  return { text, days, ranges: days.flatMap((day) => times.map((range) => ({ day, ...range }))) };
}

/** A range may pass the weekend, as `Sat-Mon` does. */
function parseDays(text: string, line: string): readonly number[] {
  const numbers = text.split('-').map((word) => {
    const day = indexOfName(word.replace(/(?<=day|wed)s$/i, ''), wholeDayNames, 2);
    if (day < 0) throw unreadable(line, `${JSON.stringify(word)} is not a day; write one of ${dayNames.join(', ')}`);
    return day;
  });
  const [first = 0, last = first] = numbers;
  if (numbers.length > 2) throw unreadable(line, 'a range has two days; put commas between single days');
  return Array.from({ length: ((last - first + 7) % 7) + 1 }, (_, index) => (first + index) % 7);
}

function parseTimes(text: string, line: string): Omit<WeeklyRange, 'day'> {
  const times = text.split('-').map(parseTime);
  const [start, end] = times;
  if (times.length !== 2 || start === undefined || end === undefined || start.minutes === minutesPerDay)
    throw unreadable(line, `${JSON.stringify(text)} is not a range of times, such as 07:30-17:00 or 7:30am-5pm`);
  const from = start.minutes;
  const to = end.minutes > from ? end.minutes : end.minutes + minutesPerDay;
  if (start.hasAmOrPm !== end.hasAmOrPm) throw unreadable(line, 'write am or pm after both times, or after neither');
  if (from === end.minutes) throw unreadable(line, `${text} ends when it begins; a whole day is 00:00-24:00`);
  const mayEndInAfternoon = end.isOneDigit && to > minutesPerDay && from < end.minutes + 12 * 60;
  const mayBeInAfternoon = start.isOneDigit && end.isOneDigit && from < firstMorningHour * 60;
  if (mayEndInAfternoon || mayBeInAfternoon) {
    const afternoon = `${formatTime(mayEndInAfternoon ? from : from + 12 * 60)}-${formatTime(end.minutes + 12 * 60)}`;
    const night = `${formatTime(from)}-${formatTime(end.minutes)}`;
    throw unreadable(line, `${text} has two meanings; on the 24-hour clock, write ${afternoon} or ${night}`);
  }
  return { from, to };
}

/** Reads `17:30`, `17.30`, `17h30`, `1730`, `17` and `5:30pm`. */
function parseTime(text: string): Time | undefined {
  const [, digits, minute = '0', half] = /^(\d\d?)(?:[:.h]?([0-5]\d)(?::00)?)?(?:h|([ap])m)?$/i.exec(text) ?? [];
  if (digits === undefined) return undefined;
  const hour = Number(digits);
  if (half !== undefined && hour > 12) return undefined;
  const minutes = (half === undefined ? hour : (hour % 12) + (/p/i.test(half) ? 12 : 0)) * 60 + Number(minute);
  if (minutes > minutesPerDay) return undefined;
  return { minutes, hasAmOrPm: half !== undefined, isOneDigit: half === undefined && /^[1-9]$/.test(digits) };
}

/** Lines add up. So a line that closes a day, or shortens its hours, would have no effect. */
function refuseException(line: Line, lines: readonly Line[]): void {
  const isShortened = (other: Line): boolean =>
    line.ranges.every((own) => other.ranges.some((range) => includes(range, own))) &&
    other.ranges.some((range) => line.days.includes(range.day) && !line.ranges.some((own) => includes(own, range)));
  const wider = lines.find((other) => other !== line && isShortened(other));
  if (wider !== undefined)
    throw unreadable(
      line.text,
      `it changes nothing, because lines add up; take its days out of ${JSON.stringify(wider.text)}`,
    );
}

function includes(outer: WeeklyRange, inner: WeeklyRange): boolean {
  return outer.day === inner.day && outer.from <= inner.from && inner.to <= outer.to;
}
