// Decides whose hours apply to a node.
import type { Node } from '../../config/farm.ts';
import type { WrittenHours } from './settings.ts';

/** The key of farm.yaml under which some hours are written. */
export type Owner = 'profiles' | 'rooms';

/** Returns the hours of a node's room, or else those of its profile, and whose they are. */
export function hoursOf({ room, profile }: Node): { owner: Owner; name: string; hours: WrittenHours } | undefined {
  const [owner, { name, hours }] =
    room.hours === undefined ? (['profiles', profile] as const) : (['rooms', room] as const);
  return hours === undefined || hours.ranges.length === 0 ? undefined : { owner, name, hours };
}
