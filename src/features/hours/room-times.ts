// Tells what time it is in the rooms, and which of them are open. Pure.
import type { Farm } from '../../config/farm.ts';
import type { Calendars } from './calendar-files.ts';
import { openingSoonMs } from './rules.ts';
import { dayNames, formatWallTime, type Hours, openingAt, wallTime } from './schedule.ts';
import type { Zone } from './time-zone.ts';

export interface RoomTimes {
  /** The weekday, such as `Mon`. */
  readonly day: string;
  /** The wall-clock time, such as `2027-01-04 07:30`. */
  readonly time: string;
  readonly zone: string;
  /** The profiles that have hours and nodes. `opening` is absent while the room is closed. */
  readonly profiles: readonly {
    readonly name: string;
    readonly opening: string | undefined;
    readonly opensSoon: boolean;
  }[];
}

declare module '../../nodes/machines/status.ts' {
  interface FarmStatus {
    /** The times of the server's last round. Absent if no node has opening hours, or no server keeps them. */
    readonly hours?: RoomTimes;
  }
}

export function hasHours({ nodes }: Pick<Farm, 'nodes'>): boolean {
  return nodes.some(({ profile }) => profile.hours !== undefined);
}

/** Returns the hours of each profile that has nodes, with the holidays of its calendars. */
export function roomHours({ nodes }: Pick<Farm, 'nodes'>, files: Calendars): ReadonlyMap<string, Hours> {
  const written = new Map(nodes.flatMap(({ profile }) => (profile.hours ? [[profile.name, profile.hours]] : [])));
  return new Map(
    written
      .entries()
      .map(([name, { ranges, holidays, calendars }]) => [
        name,
        { ranges, holidays: [...holidays, ...calendars.flatMap((file) => files.get(file)?.holidays ?? [])] },
      ]),
  );
}

export function roomTimes(
  rooms: ReadonlyMap<string, Hours>,
  { name: zone, timeZone }: Zone,
  instant: number,
): RoomTimes {
  const profiles = [...rooms].map(([name, { ranges, holidays }]) => ({
    name,
    opening: openingAt({ ranges, holidays, timeZone }, instant),
    opensSoon: openingAt({ ranges, holidays, timeZone }, instant + openingSoonMs) !== undefined,
  }));
  const time = wallTime(instant, timeZone);
  return { day: dayNames[time.dayOfWeek % 7] ?? '', time: formatWallTime(time), zone, profiles };
}
