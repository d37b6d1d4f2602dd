// Rooms: where the nodes stand. A room exists once a node or `rooms` of farm.yaml names it.
import { FarmError } from '../base/errors.ts';
import { printable } from '../base/printable.ts';
import { didYouMean } from '../base/validation-errors.ts';
import type { ConfigWarning, Farm, Node, Room } from './farm.ts';

/** The room of the nodes that have no `room`. */
export const defaultRoom = 'default';

export function nodesIn({ nodes }: Pick<Farm, 'nodes'>, room: string): readonly Node[] {
  return nodes.filter((node) => node.room.name === room);
}

/** Returns the room of that name, which must have nodes; without a name, the only such room. Throws `room.unknown`. */
export function roomNamed({ nodes }: Pick<Farm, 'nodes'>, name: string | undefined): Room {
  const rooms = [...new Set(nodes.map(({ room }) => room))];
  const found = rooms.find((room) => (name === undefined ? rooms.length === 1 : room.name === name));
  if (found !== undefined) return found;
  if (rooms.length === 0) throw new FarmError('room.unknown', 'this farm has no PCs yet', 'add one: farm add-node MAC');
  const names = rooms.map((room) => room.name);
  const message =
    name === undefined
      ? 'this farm has several rooms, so name one'
      : `no PC is in the room ${printable(name.slice(0, 63))}${didYouMean(name, names)}`;
  throw new FarmError('room.unknown', message, `rooms: ${names.join(', ')}`);
}

export function emptyRoomWarnings({ nodes, rooms }: Pick<Farm, 'nodes' | 'rooms'>): readonly ConfigWarning[] {
  if (nodes.length === 0) return [];
  const used = new Set(nodes.map(({ room }) => room));
  return rooms
    .filter((room) => !used.has(room))
    .map(({ name }) => ({
      message: `no node is in the room ${name}, so its settings have no effect`,
      hint: `put nodes into it: farm node set NODES room=${name}`,
    }));
}
