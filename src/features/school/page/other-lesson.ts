// Keeps a teacher from acting by accident on a room in which somebody else teaches.
import * as z from 'zod';
import { FarmError } from '../../../base/errors.ts';
import { nodesIn } from '../../../config/rooms.ts';
import { type Call, callingNode } from '../../../web/api/operation.ts';

/** The field of a request with which the teacher answers the question. */
export const confirmedSchema = z
  .boolean()
  .optional()
  .describe('go on although somebody else may be teaching in the room; see the error `room.in-use`');

/** Returns the nodes at which the caller sits: the one that she calls from, and those at which she is logged in. */
export function ownSeats(call: Call): ReadonlySet<string> {
  const { uses } = call.api.audiences.of(call.login).room();
  const seats = [...uses].flatMap(([name, { people }]) => (people.includes(call.login?.user ?? '') ? name : []));
  return new Set([...seats, callingNode(call)?.name ?? []].flat());
}

interface Intent {
  readonly room: string;
  readonly confirmed: boolean | undefined;
  /** The author of the setting that the request would change. */
  readonly setBy?: string | undefined;
}

/**
 * Throws `FarmError` `room.in-use` for a teacher who has not confirmed her request, if it changes what a colleague has
 * set, if the room has people whom she does not teach, or if it has anybody while she is elsewhere.
 */
export function refuseOtherLesson(call: Call, { room, confirmed, setBy }: Intent): void {
  const { api, login } = call;
  if (confirmed === true || login?.limit === undefined || setBy === login.user) return;
  const names = nodesIn(api.live.published.farm, room).map(({ name }) => name);
  const { uses } = api.audiences.of(login).room();
  const seats = ownSeats(call);
  const isThere = names.some((name) => seats.has(name));
  const isForeign = (name: string): boolean => {
    const { people = [], others = 0 } = uses.get(name) ?? {};
    return others > 0 || (!isThere && people.length > 0);
  };
  if (setBy !== undefined || names.some(isForeign))
    throw new FarmError(
      'room.in-use',
      `somebody else may be teaching in the room ${room} now`,
      'check that it is the right room, and confirm',
    );
}
