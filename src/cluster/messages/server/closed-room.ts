// The request that tells an agent that its room is closed, so that forgotten desktops are logged out.
import * as z from 'zod/mini';
import { integerIn, listOf, objectParser, textUpTo } from '../../../base/json/schemas.ts';

/** Link stream type that carries the request. */
export const closedRoomPurpose = 'farm.closed-room';

/** Throws `WireError` `shape`. */
export const readClosedRoomRequest = objectParser(() => ({
  ask: z.transform(() => 'closed-room' as const),
  /** The time without input after which a session is forgotten. */
  minutes: integerIn(1),
}));
export type ClosedRoomRequest = ReturnType<typeof readClosedRoomRequest>;

/** Reads the names of the users whom this request has logged out. */
export const readClosedRoomReply = objectParser(() => ({ loggedOut: listOf(64, textUpTo(256)) }));
