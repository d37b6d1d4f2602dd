// Keeps browsers up to date: sends each the whole room once, and then every second what has changed.
import type { Ipv4 } from '../base/addresses.ts';
import { sentence } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import type { EventSource, EventStream } from '../boot/http/events.ts';
import { roomJson } from './room.ts';
import type { RoomMaps } from './shapes.ts';

/** Milliseconds between two looks at the room. */
const lookEvery = 1000;
/** Most browsers that see the same room at once. */
const watchersMax = 64;
const watchersOfClientMax = 16;

interface Watcher {
  readonly client: Ipv4 | undefined;
  readonly mayGoOn: () => boolean;
}

/** All who see the same room: those with a login, or those without. */
export class Watchers {
  private readonly room: () => RoomMaps;
  private readonly log: Log;
  private readonly streams = new Map<EventStream, Watcher>();
  /** The room that all streams have; undefined while there are none. */
  private sent: RoomMaps | undefined;
  private timer: NodeJS.Timeout | undefined;

  constructor(room: () => RoomMaps, log: Log) {
    this.room = room;
    this.log = log;
  }

  isFullFor(client: Ipv4 | undefined): boolean {
    return this.streams.size >= watchersMax || [...this.streams.values()].filter((each) => each.client === client).length >= watchersOfClientMax;
  }

  source(watcher: Watcher): EventSource {
    return (stream) => {
      this.sent ??= this.room();
      this.streams.set(stream, watcher);
      this.timer ??= setInterval(() => this.look(), lookEvery).unref();
      stream.send('room', JSON.stringify(roomJson(this.sent)));
      return () => this.remove(stream);
    };
  }

  /** Sends the changes, also if there are none: a browser that hears nothing knows that the server is gone. */
  look(): void {
    try {
      this.sendChanges();
    } catch (error) {
      // An error in a timer would end the server. Browsers connect again by themselves.
      this.log('error', 'page.failed', { reason: sentence(error) });
      this.close();
    }
  }

  private sendChanges(): void {
    for (const [stream, { mayGoOn }] of this.streams) if (!mayGoOn()) this.end(stream);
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
  for (const [key, item] of after) if (!isAlike(before.get(key), item)) changes.push(`${JSON.stringify(key)}:${JSON.stringify(item)}`);
  for (const key of before.keys()) if (!after.has(key)) changes.push(`${JSON.stringify(key)}:null`);
  return changes;
}

/** Compares plain values. */
function isAlike(one: unknown, other: unknown): boolean {
  if (one === other) return true;
  if (typeof one !== 'object' || typeof other !== 'object' || one === null || other === null) return false;
  const keys = Object.keys(one);
  return keys.length === Object.keys(other).length && keys.every((key) => isAlike(Reflect.get(one, key), Reflect.get(other, key)));
}
