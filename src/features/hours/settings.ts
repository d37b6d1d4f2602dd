// The keys `hours`, `holidays` and `off_after` of a profile, and `hours_time_zone` of farm.yaml.
import * as z from 'zod';
import { defineSettings } from '../../config/feature-settings.ts';
import { parseDuration } from '../../config/quantities.ts';
import { parseHoliday, parseHours, type Schedule, wallTime } from './schedule.ts';

declare module '../../config/farm.ts' {
  interface Farm {
    /** Absent if the server's time zone applies. */
    readonly hoursTimeZone?: string | undefined;
  }
  interface Profile {
    readonly hours?: Omit<Schedule, 'timeZone'> & { readonly offAfterMs: number };
  }
}

const defaultOffAfterSeconds = 15 * 60;

/** The longest `hours` or `holidays`, which is enough for 400 ranges of days. The server goes through them in each round. */
const maxLength = 10_000;

/**
 * Accepts one text or a list of them, and applies `parse` to each line. The list is joined with commas and cut at
 * `separator`, because YAML cuts `[Mon,Wed 08:00-12:00]` at each comma, and text without brackets at none.
 */
function linesSchema<Item>(separator: RegExp, parse: (text: string) => Item | undefined, expected: string) {
  return z.union([z.string(), z.array(z.string())], { error: expected }).transform((value, context) => {
    const texts = [value].flat();
    const joined = texts.join(',');
    if (joined.length > maxLength) {
      context.addIssue({ code: 'custom', message: `expected at most ${maxLength} characters, not ${joined.length}` });
      return [];
    }
    const lines = texts.length === 0 ? [] : joined.split(separator);
    return lines.flatMap((text) => {
      const item = parse(text);
      if (item !== undefined) return [item];
      context.addIssue({ code: 'custom', message: `${expected}, not ${JSON.stringify(text)}` });
      return [];
    });
  });
}

const commaBetweenTimeAndDay = /(?<=\d) *, *(?=[a-z])/i;
const hoursSchema = linesSchema(
  commaBetweenTimeAndDay,
  (line) => (line === 'off' ? [] : parseHours(line)),
  'expected days and times on the 24-hour clock, such as `Mon-Fri 07:30-17:00` or `Sat 22:00-02:00`, or off',
);
const holidaysSchema = linesSchema(
  / *, */,
  parseHoliday,
  'expected a day such as 2027-05-06, 12-25 for every year, or a range such as 2027-07-01..2027-08-15',
);

/** A number alone would be seconds, as elsewhere in farm.yaml, but whoever writes `15` here means minutes. */
const expectedDuration = 'expected a time with its unit, such as 15m, or infinite';
const offAfterSchema = z
  .string({ error: expectedDuration })
  .transform((text) => (/\d$/.test(text) ? 0 : (parseDuration(text) ?? 0)))
  .refine((seconds) => seconds > 0, expectedDuration);

function isTimeZone(name: string): boolean {
  try {
    wallTime(0, name);
    return true;
  } catch (error) {
    if (error instanceof RangeError) return false;
    throw error;
  }
}

export const settings = defineSettings({
  keys: {
    hours_time_zone: z.string().refine(isTimeZone, 'expected a time zone such as Europe/Berlin').optional(),
  },
  profileKeys: {
    hours: hoursSchema.optional(),
    holidays: holidaysSchema.optional(),
    off_after: offAfterSchema.optional(),
  },
  toFarm: ({ hours_time_zone: hoursTimeZone }) => (hoursTimeZone === undefined ? {} : { hoursTimeZone }),
  toProfile: ({ hours = [], holidays = [], off_after: seconds = defaultOffAfterSeconds }) =>
    hours.flat().length === 0 ? {} : { hours: { ranges: hours.flat(), holidays, offAfterMs: seconds * 1000 } },
});
