// Streams the room to browsers: the full state once, then changes every second.
import { isDeepStrictEqual } from 'node:util';
import type { Ipv4 } from '../base/addresses.ts';
import { errorMessage } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import type { EventSource, EventStream } from '../boot/http/events.ts';
import { roomJson } from './room.ts';
import type { RoomMaps } from './schemas.ts';

const updateIntervalMs = 1000;
/** Limits on open streams, counted separately for anonymous and logged-in viewers. */
const maxWatchers = 64;
const maxWatchersPerClient = 16;

interface Watcher {
  readonly client: Ipv4 | undefined;
  readonly isAuthorized: () => boolean;
}

/** Subscribers at one access level: logged in or anonymous. */
export class Watchers {
  private readonly room: () => RoomMaps;
  private readonly log: Log;
  private readonly streams = new Map<EventStream, Watcher>();
  /** The state last sent; undefined without subscribers. */
  private sent: RoomMaps | undefined;
  private timer: NodeJS.Timeout | undefined;

  constructor(room: () => RoomMaps, log: Log) {
    this.room = room;
    this.log = log;
  }

  isFullFor(client: Ipv4 | undefined): boolean {
    return (
      this.streams.size >= maxWatchers ||
      [...this.streams.values()].filter((each) => each.client === client).length >= maxWatchersPerClient
    );
  }

  source(watcher: Watcher): EventSource {
    return (stream) => {
      this.sent ??= this.room();
      this.streams.set(stream, watcher);
      this.timer ??= setInterval(() => this.pushUpdate(), updateIntervalMs).unref();
      stream.send('room', JSON.stringify(roomJson(this.sent)));
      return () => this.remove(stream);
    };
  }

  /** Sends the changes. An empty update serves as a heartbeat. */
  pushUpdate(): void {
    try {
      this.sendChanges();
    } catch (error) {
      // An exception in a timer would crash the server. Browsers reconnect automatically.
      this.log('error', 'page.failed', { reason: errorMessage(error) });
      this.close();
    }
  }

  private sendChanges(): void {
    for (const [stream, { isAuthorized }] of this.streams) if (!isAuthorized()) this.end(stream);
    if (this.sent === undefined) return;
    const next = this.room();
    const change = changeText(this.sent, next);
    this.sent = next;
    for (const stream of this.streams.keys()) stream.send('change', change);
  }

  close(): void {
    for (const stream of this.streams.keys()) this.end(stream);
  }

  private end(stream: EventStream): void {
    this.remove(stream);
    stream.end();
  }

  private remove(stream: EventStream): void {
    this.streams.delete(stream);
    if (this.streams.size > 0) return;
    clearInterval(this.timer);
    this.timer = undefined;
    this.sent = undefined;
  }
}

/** Returns JSON with the items that are new or have changed, and null for those that are gone. */
function changeText(before: RoomMaps, after: RoomMaps): string {
  const parts = (Object.keys(after) as (keyof RoomMaps)[]).flatMap((part) => {
    const changes = changedItems(before[part], after[part]);
    return changes.length === 0 ? [] : [`"${part}":{${changes.join(',')}}`];
  });
  return `{${parts.join(',')}}`;
}

function changedItems(before: ReadonlyMap<string, object>, after: ReadonlyMap<string, object>): readonly string[] {
  const changes: string[] = [];
  for (const [key, item] of after)
    if (!isDeepStrictEqual(before.get(key), item)) changes.push(`${JSON.stringify(key)}:${JSON.stringify(item)}`);
  for (const key of before.keys()) if (!after.has(key)) changes.push(`${JSON.stringify(key)}:null`);
  return changes;
}
