// The API operation with which a teacher switches the PCs of a room on or off.
import * as z from 'zod';
import { FarmError } from '../../../base/errors.ts';
import { nodesIn, roomNamed } from '../../../config/rooms.ts';
import { isReporting } from '../../../nodes/machines/status.ts';
import { usesOf } from '../../../nodes/machines/use.ts';
import { power } from '../../../web/api/machines.ts';
import { type Operation, postOperation } from '../../../web/api/operation.ts';
import { powerResultsSchema } from '../../../web/schemas.ts';
import { confirmedSchema, ownSeats, refuseOtherLesson } from './other-lesson.ts';

const requestSchema = z.strictObject({
  order: z.enum(['on', 'shutdown']),
  ifIdle: z.boolean().optional().describe('with shutdown: leave the nodes that are in use'),
  confirmed: confirmedSchema,
});

export const roomPowerOperation: Operation = postOperation(
  {
    path: '/rooms/{name}/power',
    summary: "Switch on or shut down a room's nodes, except the caller's own and those with `always_on`",
    allowsLimitedLogin: true,
    requestSchema,
    answer: powerResultsSchema,
  },
  ({ order, ifIdle = false, confirmed }, call) => {
    const { farm } = call.api.live.published;
    const room = roomNamed(farm, call.name).name;
    const inRoom = nodesIn(farm, room);
    const statuses = call.api.status().nodes.filter((node) => inRoom.some(({ name }) => name === node.name));
    if (order === 'shutdown' && statuses.some((node) => usesOf(node).includes('exam')))
      throw new FarmError('room.exam', 'this room has an exam', 'end the exam first');
    if (order === 'shutdown') refuseOtherLesson(call, { room, confirmed });
    const running = new Set(statuses.filter(isReporting).map(({ name }) => name));
    const seats = ownSeats(call);
    const nodes = inRoom
      .filter(({ name, profile }) =>
        order === 'on' ? !running.has(name) : running.has(name) && !seats.has(name) && !profile.alwaysOn,
      )
      .map(({ name }) => name);
    return nodes.length === 0 ? [] : power({ nodes, order, ifIdle }, call);
  },
);
