// Words a room's switches for commands and `farm status`. It names no user, since the status is public.
import type { StatusProblem } from '../../nodes/machines/status.ts';
import type { Block, Switches } from './schemas.ts';
import { unconfirmedProblems } from './unconfirmed.ts';

export const check = 'room switches';

/** Returns the server's local time of day. */
export function clockText(epochMs: number): string {
  return new Date(epochMs).toTimeString().slice(0, 5);
}

export function blockText({ room, what, sites, until }: Block): string {
  const except = sites.length === 0 ? '' : `, except for ${sites.join(', ')}`;
  return `room ${room}: ${what} is off until ${clockText(until)}${except}`;
}

export function switchProblems(switches: Switches): readonly StatusProblem[] {
  return unconfirmedProblems(switches, check, `the switches of room ${switches.room}`);
}
