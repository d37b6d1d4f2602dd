// Reads holidays from an iCalendar file (RFC 5545), with ical.js. Every event of whole days is a holiday.
import { readFileSync, statSync } from 'node:fs';
import { runInNewContext } from 'node:vm';
import ICAL from 'ical.js';
import { isoDay } from '../../base/days.ts';
import { errorMessage, systemCode } from '../../base/errors.ts';
import { unicodeText } from '../../base/files/encodings.ts';
import { withPlainLineEnds } from '../../base/files/plain-spacing.ts';
import { printable } from '../../base/printable.ts';
import type { Holiday } from './schedule.ts';

const maxBytes = 2 ** 20;
/** The most events that have not ended, with their repetitions. The server goes through them in each round. */
const maxEvents = 2000;
/** The years for which events are repeated. */
const yearsAhead = 3;
/** The library searches without end for the next day of a rule such as "daily, on 30 February". */
const defaultTimeoutMs = 10_000;
const maxNameLength = 40;

export interface CalendarRequest {
  readonly path: string;
  /** The first day of interest, such as `2027-01-01`. */
  readonly from: string;
  /** The rooms' zone, in which a time in UTC may be midnight. */
  readonly timeZone: string;
  readonly timeoutMs?: number;
}

export interface Calendar {
  readonly holidays: readonly Holiday[];
  /** The events that begin or end during a day. */
  readonly timed: readonly Holiday[];
  /** Why the file cannot be read. */
  readonly error?: string;
}

export function readCalendar(request: CalendarRequest): Calendar {
  const { path, timeoutMs = defaultTimeoutMs } = request;
  try {
    const text = calendarText(path);
    return runInNewContext('read()', { read: () => parseCalendar(text, request) }, { timeout: timeoutMs });
  } catch (error) {
    // The library throws errors of all classes for a damaged file.
    return { holidays: [], timed: [], error: printable(reasonOf(error)).slice(0, 200) };
  }
}

function reasonOf(error: unknown): string {
  if (systemCode(error) === 'ENOENT') return 'there is no such file';
  const isTimeout = Error.isError(error) && 'code' in error && error.code === 'ERR_SCRIPT_EXECUTION_TIMEOUT';
  return isTimeout ? 'its rules for repeating events (RRULE) take too long' : errorMessage(error);
}

function calendarText(path: string): string {
  const file = statSync(path);
  if (!file.isFile()) throw new Error('it is not a regular file');
  if (file.size > maxBytes) throw new Error(`it is larger than ${maxBytes / 2 ** 20} MB`);
  const bytes = readFileSync(path);
  // Dates are ASCII, so another encoding, or a line that is folded within a character, spoils only a name.
  const lines = withPlainLineEnds(unicodeText(bytes) ?? bytes.toString()).split('\n');
  const text = lines.flatMap((line) => line.trimEnd() || []).join('\n');
  if (!/^BEGIN:VCALENDAR/i.test(text))
    throw new Error('it is not an iCalendar file, which begins with BEGIN:VCALENDAR');
  return text;
}

function parseCalendar(text: string, { from, timeZone }: CalendarRequest): Calendar {
  // Many calendars leave out VALUE=DATE.
  ICAL.design.strict = false;
  const parsed = ICAL.parse(text);
  const calendars: unknown[][] = typeof parsed[0] === 'string' ? [parsed] : parsed;
  const components = calendars.flatMap((calendar) => new ICAL.Component(calendar).getAllSubcomponents('vevent'));
  const end = Temporal.PlainDate.from(from).add({ years: yearsAhead }).toString();
  const holidays: Holiday[] = [];
  const timed: Holiday[] = [];
  for (const { item, startDate, endDate } of occurrences(components, end)) {
    if (String(item.component.getFirstPropertyValue('status')).toUpperCase() === 'CANCELLED') continue;
    const name = printable(item.summary ?? '')
      .replace(/\s+/g, ' ')
      .slice(0, maxNameLength);
    const begins = wallTimeOf(startDate, timeZone);
    const ends = wallTimeOf(endDate, timeZone);
    if (begins.toString() < from && ends.toString() < from) continue;
    const { isWhole, ...days } = daysBetween(begins, ends, name);
    if (days.last >= from) (isWhole ? holidays : timed).push({ ...days, ...(name !== '' && { name }) });
    if (holidays.length + timed.length > maxEvents) throw new Error(`it has more than ${maxEvents} coming events`);
  }
  return { holidays, timed };
}

interface Occurrence {
  readonly item: ICAL.Event;
  readonly startDate: ICAL.Time;
  readonly endDate: ICAL.Time;
}

/** An event with RECURRENCE-ID replaces one repetition of the event with its UID. */
function* occurrences(components: readonly ICAL.Component[], end: string): Generator<Occurrence> {
  const changes = Map.groupBy(
    components.filter((component) => component.hasProperty('recurrence-id')),
    (component) => component.getFirstPropertyValue('uid'),
  );
  for (const component of components) {
    const flaw = flawOf(component);
    if (flaw !== undefined) throw new Error(`the event "${component.getFirstPropertyValue('summary') ?? ''}" ${flaw}`);
    const isChange = component.hasProperty('recurrence-id');
    // The exceptions are listed, or the library would also apply the changes of other events.
    const item = new ICAL.Event(component, {
      exceptions: isChange ? [] : (changes.get(component.getFirstPropertyValue('uid')) ?? []),
    });
    // The library leaves out the first day of an event that has only RDATE.
    if (isChange || !component.hasProperty('rrule')) yield { item, startDate: item.startDate, endDate: item.endDate };
    if (isChange || !item.isRecurring()) continue;
    const starts = item.iterator();
    for (let start = starts.next(); start && start.toString() < end; start = starts.next()) {
      const occurrence = item.getOccurrenceDetails(start);
      if (occurrence.item === item || occurrence.item.modifiesFuture()) yield occurrence;
    }
  }
}

/** Finds what the library would silently read as another day, such as `2027-05-01`, or a rule of the lunar calendar. */
function flawOf(event: ICAL.Component): string | undefined {
  if (!event.hasProperty('dtstart')) return 'has no DTSTART';
  for (const property of event.getAllProperties()) {
    // RFC 7265: the name, the parameters and the type precede the values.
    const [name, , type, ...values] = property.toJSON();
    if (/^(?:dtstart|dtend|rdate|exdate)$/.test(name) && type !== 'period' && !values.every(beginsWithDay))
      return `has an invalid date in ${name.toUpperCase()}; write it like 20271224`;
    const parts = name === 'rrule' ? Object.keys(values[0]) : name === 'exrule' ? [name] : [];
    const unknown = parts.find((part) => /^(?:byeaster|rscale|exrule)$/.test(part));
    if (unknown !== undefined) return `repeats by ${unknown.toUpperCase()}, which farm cannot follow`;
  }
  return undefined;
}

function beginsWithDay(value: string): boolean {
  const [, year, month, day] = /^(\d{4})-(\d\d)-(\d\d)/.exec(value) ?? [];
  return year !== undefined && isoDay(Number(year), Number(month), Number(day)) !== undefined;
}

/** A time with a zone of its own is taken as it is written. */
function wallTimeOf(time: ICAL.Time, timeZone: string): Temporal.PlainDateTime {
  const text = time.toString();
  if (!text.endsWith('Z')) return Temporal.PlainDateTime.from(text);
  // Some programs write the days of every zone as midnights of UTC.
  const isMidnight = /T(?:00:00|23:59)/.test(text);
  return Temporal.Instant.from(text)
    .toZonedDateTimeISO(isMidnight ? 'UTC' : timeZone)
    .toPlainDateTime();
}

/** The end is not included. Some programs end a day at 23:59, or a single day at its beginning. */
function daysBetween(start: Temporal.PlainDateTime, end: Temporal.PlainDateTime, name: string) {
  const order = Temporal.PlainDateTime.compare(start, end);
  if (order > 0) throw new Error(`the event "${name}" ends before it begins`);
  const last = order === 0 ? start : end.subtract({ seconds: 1 });
  const isWhole = start.hour + start.minute === 0 && (order === 0 || (last.hour === 23 && last.minute >= 58));
  return { first: start.toPlainDate().toString(), last: last.toPlainDate().toString(), isWhole };
}
