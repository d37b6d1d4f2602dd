// The keys `hours`, `holidays` and `off_after` of a profile or a room, and `holidays` and `hours_time_zone` of the whole farm.
import * as z from 'zod';
import { defineSettings } from '../../config/feature-settings.ts';
import { parseDuration } from '../../config/quantities.ts';
import type { FarmConfig } from '../../config/schema.ts';
import type { Hours } from './schedule.ts';
import { Unreadable } from './written.ts';
import { expectedHolidays, parseHolidays, type WrittenHolidays } from './written-holidays.ts';
import { expectedHours, parseHours } from './written-hours.ts';
import { parseZone } from './zone-name.ts';

declare module '../../config/farm.ts' {
  interface Farm {
    /** Absent if the server's time zone applies. */
    readonly hoursTimeZone?: string | undefined;
  }
  interface Profile {
    readonly hours?: WrittenHours;
  }
  interface Room {
    /** They replace those of the nodes' profiles, also if they have no ranges. */
    readonly hours?: WrittenHours;
  }
}

export type WrittenHours = Hours & WrittenHolidays & { readonly offAfterMs: number };

const defaultOffAfterSeconds = 15 * 60;

/** The longest `hours` or `holidays`, which is enough for 400 ranges of days. The server goes through them in each round. */
const maxLength = 10_000;

/** Makes a transform of `parse`. A list is joined, because YAML cuts `[Mon,Wed 08:00-12:00]` at each comma. */
function readWith<Value>(parse: (text: string) => Value) {
  return (value: string | readonly (string | number)[], context: z.RefinementCtx): Value => {
    const text = [value].flat().join(',');
    try {
      if (text.length > maxLength) throw new Unreadable(`expected at most ${maxLength} characters, not ${text.length}`);
      return parse(text);
    } catch (error) {
      if (!(error instanceof Unreadable)) throw error;
      context.addIssue({ code: 'custom', message: error.message });
      return z.NEVER;
    }
  };
}

/** YAML makes a number of the year in `[May 6, 2027]`. */
function textOrList(error: string) {
  return z.union([z.string(), z.array(z.union([z.string(), z.number()]))], { error });
}

const isOff = (text: string): boolean => /^(?:off)?$/i.test(text);
const hoursSchema = textOrList(expectedHours).transform(readWith((text) => (isOff(text) ? [] : parseHours(text))));
const holidaysSchema = textOrList(expectedHolidays).transform(
  readWith((text) => (isOff(text) ? 'off' : parseHolidays(text))),
);

/** Adds up the holidays of a profile, its ancestors and the farm, as far as the first that has `off`. */
function allHolidays(nearestFirst: readonly (WrittenHolidays | 'off' | undefined)[]): WrittenHolidays {
  const end = nearestFirst.includes('off') ? nearestFirst.indexOf('off') : undefined;
  const lists = nearestFirst.slice(0, end).filter((list) => typeof list === 'object');
  return {
    holidays: lists.flatMap(({ holidays }) => holidays),
    calendars: lists.flatMap(({ calendars }) => calendars),
  };
}

/** A number alone would be seconds, as elsewhere in farm.yaml, but whoever writes `15` here means minutes. */
const expectedDuration = 'expected a time with its unit, such as 15m, or infinite';
const offAfterSchema = z
  .string({ error: expectedDuration })
  .transform((text) => (/\d$/.test(text) ? 0 : (parseDuration(text) ?? 0)))
  .refine((seconds) => seconds > 0, expectedDuration);

const hoursKeys = {
  hours: hoursSchema.optional(),
  holidays: holidaysSchema.optional(),
  off_after: offAfterSchema.optional(),
};

export const settings = defineSettings({
  keys: {
    hours_time_zone: z.string().transform(readWith(parseZone)).optional(),
    holidays: holidaysSchema.optional(),
  },
  profileKeys: hoursKeys,
  roomKeys: hoursKeys,
  toFarm: ({ hours_time_zone: hoursTimeZone }) => (hoursTimeZone === undefined ? {} : { hoursTimeZone }),
  toProfile({ hours: ranges = [], off_after: seconds = defaultOffAfterSeconds }, lineage, config) {
    if (ranges.length === 0) return {};
    const holidays = allHolidays([...lineage, config].map((layer) => layer.holidays));
    return { hours: { ranges, ...holidays, offAfterMs: seconds * 1000 } };
  },
  toRoom: ({ hours: ranges, holidays, off_after: seconds = defaultOffAfterSeconds }, config) =>
    ranges === undefined
      ? {}
      : { hours: { ranges, ...allHolidays([holidays, config.holidays]), offAfterMs: seconds * 1000 } },
  check: (config) =>
    Object.entries(config['rooms'] as FarmConfig['rooms']).flatMap(([name, room]) =>
      Object.keys('hours' in room ? {} : room)
        .filter((key) => key in hoursKeys)
        .map((key) => ({ path: ['rooms', name, key], message: 'this key needs `hours` in the same room' })),
    ),
});
