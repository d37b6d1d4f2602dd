// Hook that tracks the room state through server-sent events.
import { useEffect, useState } from 'preact/hooks';
import type { Room, RoomMaps } from '../schemas.ts';
import { apiPath } from './api-client.ts';

type Change = { readonly [Part in keyof Room]?: Record<string, Room[Part][string] | null> };

const empty: RoomMaps = {
  machines: new Map(),
  strangers: new Map(),
  troubles: new Map(),
  activities: new Map(),
  results: new Map(),
  places: new Map(),
  strayPlaces: new Map(),
  uses: new Map(),
  jobs: new Map(),
  files: new Map(),
};
/** The server sends an event every second. */
const idleTimeoutMs = 10_000;
const reconnectDelayMs = 2000;

/** Unchanged maps and items keep their identity. */
function applyChange(room: RoomMaps, change: Change): RoomMaps {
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

/**
 * Reconnects when `user` changes. The server ends the stream of a session that is over, and a new stream silently has no
 * login, so `checkSession` is called at both ends of a stream.
 */
export function useRoom(
  user: string | undefined,
  checkSession: () => Promise<void>,
): { readonly room: RoomMaps | undefined; readonly isLost: boolean } {
  const [room, setRoom] = useState<RoomMaps>();
  const [isLost, setLost] = useState(false);
  useEffect(() => {
    let events: EventSource | undefined;
    let timer: ReturnType<typeof setTimeout> | undefined;
    let failures = 0;
    setLost(false);
    const next = (act: () => void, after: number): void => {
      clearTimeout(timer);
      timer = setTimeout(act, after);
    };
    const handleDisconnect = (): void => {
      events?.close();
      // The end of a session also ends a stream, so only a failure to connect again is an outage.
      failures += 1;
      setLost(failures > 1);
      void checkSession();
      next(connect, reconnectDelayMs);
    };
    const handleEvent = ({ type, data }: MessageEvent<string>): void => {
      // biome-ignore lint/plugin/jsonParse: the events come from the server that this script came from
      const change: Change = JSON.parse(data);
      setRoom((before = empty) => applyChange(type === 'room' ? empty : before, change));
      failures = 0;
      setLost(false);
      if (type === 'room') void checkSession();
      next(handleDisconnect, idleTimeoutMs);
    };
    function connect(): void {
      events = new EventSource(`${apiPath}/events`);
      for (const type of ['room', 'change']) events.addEventListener(type, handleEvent);
      events.addEventListener('error', handleDisconnect);
      next(handleDisconnect, idleTimeoutMs);
    }
    const stop = (): void => {
      clearTimeout(timer);
      events?.close();
    };
    // Browsers allow six connections per server across all tabs, so hidden tabs disconnect.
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
  return { room, isLost };
}
