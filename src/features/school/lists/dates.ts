// Parses a column of dates as school systems and spreadsheets write them.
import { isoDay } from '../../../base/days.ts';

export interface DateColumn {
  /** A day such as 2014-05-31 for each cell; undefined if it is empty or no date. */
  readonly days: readonly (string | undefined)[];
  /** A cell such as 03/04/2014 that was read with the day first, although no other cell shows the order. */
  readonly ambiguous: string | undefined;
}

const timeOfDay = /[T ]\d\d?:\d\d.*$/;
const yearFirst = /^(\d{4})(?:\D{1,2}(\d\d?)\D{1,2}(\d\d?)\D?|(\d\d)(\d\d))$/;
const yearLast = /^(\d\d?)([./-]) ?(\d\d?)[./-] ?(\d{4}|\d\d)\.?$/;
/** The day from which spreadsheets count. */
const serialDayZero = '1899-12-30';
const monthLanguages = ['en', 'de', 'fr', 'es', 'nl', 'it', 'pt'];

/** `thisYear` decides the century of two-digit years. */
export function readDates(cells: readonly (string | undefined)[], thisYear: number): DateColumn {
  const texts = cells.map((cell) => cell?.normalize('NFKC').replace(timeOfDay, '') ?? '');
  const unordered = texts.filter((text) => /^\d\d?[/-]\d\d?[/-]/.test(text));
  const hasDayAt = (place: number): boolean => unordered.some((text) => Number(text.split(/\D/)[place]) > 12);
  const isDayFirst = hasDayAt(0);
  const isMonthFirst = hasDayAt(1);
  const days = texts.map((text) => {
    const [year = 0, month = 0, day = 0] = dateParts(text, isMonthFirst && !isDayFirst) ?? [];
    const century = year >= 100 ? 0 : year <= (thisYear % 100) + 15 ? 2000 : 1900;
    return isoDay(century + year, month, day);
  });
  return { days, ambiguous: isDayFirst || isMonthFirst ? undefined : unordered[0] };
}

/** Returns year, month and day. */
function dateParts(text: string, isMonthFirst: boolean): readonly number[] | undefined {
  if (text === '') return undefined;
  const iso = yearFirst.exec(text);
  if (iso !== null) return [iso[1], iso[2] ?? iso[4], iso[3] ?? iso[5]].map(Number);
  const [, first, separator, second, year] = yearLast.exec(text) ?? [];
  if (year !== undefined)
    return (isMonthFirst && separator !== '.' ? [year, first, second] : [year, second, first]).map(Number);
  if (/^\d{5}$/.test(text)) {
    const date = Temporal.PlainDate.from(serialDayZero).add({ days: Number(text) });
    return [date.year, date.month, date.day];
  }
  const [day, namedYear, more] = text.match(/\d+/g) ?? [];
  const month = (text.toLowerCase().match(/\p{L}{3,}/gu) ?? []).map(monthNumber).findLast((number) => number > 0);
  return month === undefined || namedYear === undefined || more !== undefined
    ? undefined
    : [Number(namedYear), month, Number(day)];
}

let monthNames: readonly (readonly string[])[] | undefined;

/** Returns 0 unless `word` is the name of a month, or its beginning. */
function monthNumber(word: string): number {
  monthNames ??= Array.from({ length: 12 }, (_, month) =>
    monthLanguages.map((language) =>
      new Date(2000, month, 15).toLocaleString(language, { month: 'long' }).toLowerCase(),
    ),
  );
  return monthNames.findIndex((names) => names.some((name) => name.startsWith(word))) + 1;
}
