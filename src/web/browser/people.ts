// The interface by which a feature shows the people who use the room. main.tsx passes it down.
import type { ComponentChildren } from 'preact';
import type { RoomMaps, Session } from '../schemas.ts';
import type { Act } from './actions.ts';

export interface People {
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

/** A hook of Preact. */
export type UsePeople = (room: RoomMaps, session: Session, act: Act) => People;
