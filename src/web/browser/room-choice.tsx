// The choice of the room, in a farm that has several.
import { useMemo, useRef, useState } from 'preact/hooks';
import type { RoomMaps, Session } from '../schemas.ts';
import { loadedAt } from './format.ts';
import { allRooms, onlyRoom, ownRoom, roomNames } from './rooms.ts';
import { t } from './texts.ts';

export interface RoomChoice {
  readonly names: readonly string[];
  readonly offersAll: boolean;
  /** Undefined if all rooms are shown. */
  readonly name: string | undefined;
  readonly shown: RoomMaps;
  /** '' chooses all rooms. */
  readonly choose: (name: string) => void;
}

/** A teacher begins in her own room, and everybody else with all. The room never changes by itself under her hands. */
export function useRoomChoice(farm: RoomMaps, session: Session): RoomChoice {
  const names = useMemo(() => roomNames(farm), [farm.machines]);
  const offersAll = session.role !== 'teacher';
  const first = useRef<string | undefined>(undefined);
  // Just after a login, the page still has the farm without its users.
  if (!offersAll && loadedAt(farm) !== undefined) first.current ??= ownRoom(farm, session) ?? names[0];
  const [chosen = first.current, choose] = useState<string>();
  const name = names.find((each) => each === chosen) ?? (offersAll && names.length > 1 ? undefined : names[0]);
  const shown = useMemo(() => {
    if (names.length < 2 && farm.strayPlaces.size === 0) return farm;
    return name === undefined ? allRooms(farm) : onlyRoom(farm, name);
  }, [farm, name]);
  return { names, offersAll, name, shown, choose };
}

export function RoomSelect({ names, offersAll, name = '', choose }: RoomChoice) {
  if (names.length < 2) return null;
  return (
    <select aria-label={t('Room')} value={name} onChange={({ currentTarget }) => choose(currentTarget.value)}>
      {offersAll && <option value="">{t('All rooms')}</option>}
      {names.map((each) => (
        <option key={each} value={each}>
          {each}
        </option>
      ))}
    </select>
  );
}
