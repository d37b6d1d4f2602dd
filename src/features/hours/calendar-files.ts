// Keeps the holidays of the iCalendar files that farm.yaml names, and reads a file again when it changes.
import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { unlessError } from '../../base/errors.ts';
import type { Farm } from '../../config/farm.ts';
import type { StatusProblem } from '../../nodes/machines/status.ts';
import type { Calendar, CalendarRequest } from './calendar.ts';
import { hoursOf } from './node-hours.ts';
import { listHolidays } from './outlook.ts';
import { wallTime } from './schedule.ts';

/** The calendars by their names in farm.yaml. */
export type Calendars = ReadonlyMap<string, Calendar>;

type CalendarFarm = Pick<Farm, 'directory' | 'nodes' | 'hoursTimeZone'>;

export class CalendarFiles {
  private readonly read: (request: CalendarRequest) => Promise<Calendar>;
  private known: ReadonlyMap<string, Calendar & { readonly stamp: string }> = new Map();

  constructor(read: (request: CalendarRequest) => Promise<Calendar>) {
    this.read = read;
  }

  /** A file that becomes unreadable, as during a download, keeps its holidays and gets an `error`. */
  async at({ directory, nodes, hoursTimeZone }: CalendarFarm, instant: number): Promise<Calendars> {
    const known = new Map<string, Calendar & { readonly stamp: string }>();
    for (const name of new Set(nodes.flatMap((node) => hoursOf(node)?.hours.calendars ?? []))) {
      const path = resolve(directory, name);
      const timeZone = hoursTimeZone ?? Temporal.Now.timeZoneId();
      // Yesterday's holiday still closes a range that passes midnight.
      const from = wallTime(instant, timeZone).toPlainDate().subtract({ days: 1 }).toString();
      // The reader reports these errors.
      const file = unlessError(['ENOENT', 'ENOTDIR', 'EACCES', 'ELOOP', 'ENAMETOOLONG'], () => statSync(path));
      const stamp = [path, file?.ino, file?.size, file?.ctimeMs, from, timeZone].join();
      const before = this.known.get(name);
      const calendar = before?.stamp === stamp ? before : await this.read({ path, from, timeZone });
      const kept = calendar.error === undefined ? calendar : (before ?? calendar);
      known.set(name, { ...calendar, holidays: kept.holidays, stamp });
    }
    this.known = known;
    return known;
  }
}

/** Names the calendars that cannot be read, have run out, or have events that close no room. */
export function calendarProblems(calendars: Calendars): readonly StatusProblem[] {
  return [...calendars].flatMap(([name, { holidays, timed, error }]) => {
    const problem = (reason: string, hint: string): StatusProblem => ({
      check: 'holidays',
      reason: `${name} ${reason}`,
      hint,
      isUrgent: true,
    });
    if (error !== undefined)
      return problem(
        `cannot be read: ${error}`,
        'replace the file, or correct `holidays` (farm docs nodes/power#holidays)',
      );
    if (timed.length > 0)
      return problem(
        `has events with a time of day, which close no room: ${listHolidays(timed)}`,
        'make them events of whole days, or take a calendar that has only holidays',
      );
    return holidays.length > 0 ? [] : problem('has no more holidays', 'replace it with the calendar of the next years');
  });
}
