// Follows the room by the server's events.
import { useEffect, useState } from 'preact/hooks';
import type { Room, RoomMaps } from '../shapes.ts';
import { apiPath } from './ask.ts';

type Change = { readonly [Part in keyof Room]?: Record<string, Room[Part][string] | null> };

const empty: RoomMaps = { machines: new Map(), strangers: new Map(), troubles: new Map(), places: new Map(), uses: new Map(), jobs: new Map() };
/** Milliseconds without an event after which the server counts as gone: it sends one every second. */
const silenceMax = 10_000;
const retryAfter = 2000;

/** A part that has not changed stays the same object, and so does an item. */
function changed(room: RoomMaps, change: Change): RoomMaps {
  const parts = Object.entries(change).map(([part, items]) => {
    const next = new Map<string, unknown>(room[part as keyof Room]);
    for (const [key, item] of Object.entries(items)) {
      if (item === null) next.delete(key);
      else next.set(key, item);
    }
    return [part, next];
  });
  return parts.length === 0 ? room : { ...room, ...Object.fromEntries(parts) };
}

/** Connects anew when `user` changes. `onBreak` is called when the events break off, which they also do at the end of a login. */
export function useRoom(user: string | undefined, onBreak: () => void): { readonly room: RoomMaps | undefined; readonly isLive: boolean } {
  const [room, setRoom] = useState<RoomMaps>();
  const [isLive, setLive] = useState(true);
  useEffect(() => {
    let events: EventSource | undefined;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const next = (act: () => void, after: number): void => {
      clearTimeout(timer);
      timer = setTimeout(act, after);
    };
    const broken = (): void => {
      events?.close();
      setLive(false);
      onBreak();
      next(connect, retryAfter);
    };
    const hear = ({ type, data }: MessageEvent<string>): void => {
      const change: Change = JSON.parse(data);
      setRoom((before = empty) => changed(type === 'room' ? empty : before, change));
      setLive(true);
      next(broken, silenceMax);
    };
    function connect(): void {
      events = new EventSource(`${apiPath}/events`);
      for (const type of ['room', 'change']) events.addEventListener(type, hear);
      events.addEventListener('error', broken);
      next(broken, silenceMax);
    }
    const stop = (): void => {
      clearTimeout(timer);
      events?.close();
    };
    // A browser has six connections to a server for all its tabs, so hidden tabs give theirs up.
    const follow = (): void => {
      stop();
      if (!document.hidden) connect();
    };
    follow();
    document.addEventListener('visibilitychange', follow);
    return () => {
      document.removeEventListener('visibilitychange', follow);
      stop();
    };
  }, [user]);
  return { room, isLive };
}
