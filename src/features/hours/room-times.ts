// Tells what time it is in the rooms, and which of them are open. Pure.
import type { Farm } from '../../config/farm.ts';
import type { Calendars } from './calendar-files.ts';
import { hoursOf, type Owner } from './node-hours.ts';
import { openingSoonMs } from './rules.ts';
import { dayNames, formatWallTime, type Hours, openingAt, wallTime } from './schedule.ts';
import type { Zone } from './time-zone.ts';

interface Opening {
  readonly name: string;
  /** Absent while the room is closed. */
  readonly opening: string | undefined;
  readonly opensSoon: boolean;
}

/** Has the profiles and the rooms whose hours apply to a node. */
export interface RoomTimes extends Readonly<Record<Owner, readonly Opening[]>> {
  /** The weekday, such as `Mon`. */
  readonly day: string;
  /** The wall-clock time, such as `2027-01-04 07:30`. */
  readonly time: string;
  readonly zone: string;
}

export type HoursByOwner = Readonly<Record<Owner, ReadonlyMap<string, Hours>>>;

declare module '../../nodes/machines/status.ts' {
  interface FarmStatus {
    /** The times of the server's last round. Absent if no node has opening hours, or no server keeps them. */
    readonly hours?: RoomTimes;
  }
}

export function hasHours({ nodes }: Pick<Farm, 'nodes'>): boolean {
  return nodes.some((node) => hoursOf(node) !== undefined);
}

/** Returns the hours that apply to a node, with the holidays of their calendars. */
export function roomHours({ nodes }: Pick<Farm, 'nodes'>, files: Calendars): HoursByOwner {
  const found = { profiles: new Map<string, Hours>(), rooms: new Map<string, Hours>() };
  for (const { owner, name, hours } of nodes.flatMap((node) => hoursOf(node) ?? []))
    found[owner].getOrInsertComputed(name, () => ({
      ranges: hours.ranges,
      holidays: [...hours.holidays, ...hours.calendars.flatMap((file) => files.get(file)?.holidays ?? [])],
    }));
  return found;
}

export function roomTimes(
  { profiles, rooms }: HoursByOwner,
  { name: zone, timeZone }: Zone,
  instant: number,
): RoomTimes {
  const openings = (all: ReadonlyMap<string, Hours>): readonly Opening[] =>
    [...all].map(([name, { ranges, holidays }]) => ({
      name,
      opening: openingAt({ ranges, holidays, timeZone }, instant),
      opensSoon: openingAt({ ranges, holidays, timeZone }, instant + openingSoonMs) !== undefined,
    }));
  const time = wallTime(instant, timeZone);
  const day = dayNames[time.dayOfWeek % 7] ?? '';
  return { day, time: formatWallTime(time), zone, profiles: openings(profiles), rooms: openings(rooms) };
}
