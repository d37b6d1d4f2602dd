// Chooses the room that is shown, and reduces the farm to it. Pure.
import type { Place, RoomMaps, Session } from '../schemas.ts';
import { extent } from './layout.ts';

const { compare } = new Intl.Collator(undefined, { numeric: true });

export function roomNames({ machines }: Pick<RoomMaps, 'machines'>): readonly string[] {
  return [...new Set([...machines.values()].map(({ room }) => room))].sort(compare);
}

/** Returns the room of the PC at which the browser runs, or else of one at which its user is logged in. */
export function ownRoom({ machines, uses }: RoomMaps, { machine, user = '' }: Session): string | undefined {
  const seat = machine ?? [...uses].find(([, { people }]) => people.includes(user))?.[0];
  return machines.get(seat ?? '')?.room;
}

export function onlyRoom(farm: RoomMaps, name: string): RoomMaps {
  const machines = new Map([...farm.machines].filter(([, { room }]) => room === name));
  const ofMachines = <Item>(items: ReadonlyMap<string, Item>) =>
    new Map([...items].filter(([machine]) => machines.has(machine)));
  const strayPlaces = new Map([...farm.strayPlaces].filter(([, { room }]) => room === name));
  return { ...farm, machines, places: ofMachines(farm.places), uses: ofMachines(farm.uses), strayPlaces };
}

/** Puts the rooms' plans below each other, with an empty row between them. */
export function allRooms(farm: RoomMaps): RoomMaps {
  const places = new Map<string, Place>();
  for (const name of roomNames(farm)) {
    const above = places.size === 0 ? 0 : extent(places).row + 1;
    for (const [machine, { column, row }] of onlyRoom(farm, name).places)
      places.set(machine, { column, row: above + row });
  }
  return { ...farm, places, strayPlaces: new Map() };
}
