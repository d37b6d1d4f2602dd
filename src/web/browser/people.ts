// The interface by which a feature shows the people who use the room. main.tsx passes it down.
import type { ComponentChildren, FunctionComponent } from 'preact';
import type { RoomMaps, Session } from '../schemas.ts';
import type { Act } from './actions.ts';

export interface People {
  /** True if the farm has classes, and so its rooms have panels. */
  readonly hasClasses: boolean;
  /** The placeholder of the search field, if it finds more than machines. */
  readonly searchHint: string | undefined;
  /** Searches, and keeps the people that it finds for `results`. `count` is their number in words, if there are any. */
  readonly find: (text: string) => { readonly machines: readonly string[]; readonly count: string | undefined };
  readonly hasResults: boolean;
  readonly clearResults: () => void;
  /** The sidebar's section with the people that were found. */
  readonly results: (close: () => void) => ComponentChildren;
  /** The people who are logged in at a machine. */
  readonly atMachine: (name: string) => ComponentChildren;
  /** The feature's own sections of the sidebar. */
  readonly sections: ComponentChildren;
}

/** A hook of Preact. `shown` is the part of `room` that the floor plan shows. */
export type UsePeople = (room: RoomMaps, shown: RoomMaps, session: Session, act: Act) => People;

export interface PanelProps {
  /** The name of the room, and its part of the farm. */
  readonly name: string;
  readonly room: RoomMaps;
  readonly session: Session;
  readonly act: Act;
}

/** A part of the sidebar that acts on the room that is shown. */
export type Panel = FunctionComponent<PanelProps>;
