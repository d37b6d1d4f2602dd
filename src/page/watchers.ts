// Keeps browsers up to date: sends each the whole room once, and then every second what has changed.
import type { EventSource, EventStream } from '../boot/http/events.ts';
import type { Room } from './shapes.ts';

/** The JSON of each item of a room, by part and key. Texts are quick to compare, and ready to send. */
type Texts = ReadonlyMap<string, ReadonlyMap<string, string>>;

/** Milliseconds between two looks at the room. */
const lookEvery = 1000;
/** Most browsers that see the same room at once. */
const watchersMax = 64;

/** All who see the same room: those with a login, or those without. */
export class Watchers {
  private readonly room: () => Room;
  /** The streams, each with a function that tells if it may go on. */
  private readonly streams = new Map<EventStream, () => boolean>();
  private sent: Texts = new Map();
  private timer: NodeJS.Timeout | undefined;

  constructor(room: () => Room) {
    this.room = room;
  }

  get isFull(): boolean {
    return this.streams.size >= watchersMax;
  }

  source(mayGoOn: () => boolean): EventSource {
    return (stream) => {
      if (this.streams.size === 0) this.sent = textsOf(this.room());
      this.streams.set(stream, mayGoOn);
      this.timer ??= setInterval(() => this.look(), lookEvery).unref();
      stream.send('room', patch(new Map(), this.sent, true));
      return () => this.remove(stream);
    };
  }

  /** Sends the changes, also if there are none: a browser that hears nothing knows that the server is gone. */
  look(): void {
    for (const [stream, mayGoOn] of this.streams) if (!mayGoOn()) this.end(stream);
    if (this.streams.size === 0) return;
    const next = textsOf(this.room());
    const change = patch(this.sent, next, false);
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
    this.sent = new Map();
  }
}

function textsOf(room: Room): Texts {
  return new Map(Object.entries(room).map(([part, items]) => [part, new Map(Object.entries(items).map(([key, item]) => [key, JSON.stringify(item)]))]));
}

/** Returns JSON with the items that are new or have changed, and null for those that are gone. */
function patch(before: Texts, after: Texts, hasEmptyParts: boolean): string {
  const parts: string[] = [];
  for (const [part, items] of after) {
    const old = before.get(part);
    const changes: string[] = [];
    for (const [key, text] of items) if (old?.get(key) !== text) changes.push(`${JSON.stringify(key)}:${text}`);
    for (const key of old?.keys() ?? []) if (!items.has(key)) changes.push(`${JSON.stringify(key)}:null`);
    if (changes.length > 0 || hasEmptyParts) parts.push(`"${part}":{${changes.join(',')}}`);
  }
  return `{${parts.join(',')}}`;
}
