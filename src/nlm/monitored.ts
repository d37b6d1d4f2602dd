// Remembers on disk which clients hold locks, so that they can be told after a restart of the server. C702 chapter 12.
import { type Ipv4, parseIpv4 } from '../base/addresses.ts';
import { WireError } from '../base/errors.ts';
import { type Fields, fields, flag, text, whole } from '../base/fields.ts';

/** An entry of the journal. The last one for a client counts. */
export type MonitoredEntry =
  | { readonly state: number }
  /** A client that holds locks. If `holds` is false, the client has lost them, but must still be told that the server restarted. */
  | { readonly client: Ipv4; readonly server: Ipv4; readonly holds: boolean }
  | { readonly forget: Ipv4 };

/** Reads an entry of the journal. Throws `WireError` for anything else. */
export function readMonitoredEntry(value: unknown): MonitoredEntry {
  const from = fields(value, 'entry');
  if (from.has('state')) return { state: whole(from, 'state') };
  if (from.has('forget')) return { forget: readAddress(from, 'forget') };
  return { client: readAddress(from, 'client'), server: readAddress(from, 'server'), holds: flag(from, 'holds') };
}

function readAddress(from: Fields, name: string): Ipv4 {
  const address = parseIpv4(text(from, name));
  if (address === undefined) throw new WireError('shape', 0, `${name}: no IPv4 address`);
  return address;
}

/** The part of a journal (base/journal.ts) that is used here. */
interface MonitoredStore {
  readonly size: number;
  readonly isLost: boolean;
  append(entry: MonitoredEntry): void;
  stable(): Promise<void>;
  compact(entries: Iterable<MonitoredEntry>): void;
}

/** A client, and the address under which it knows the server. */
interface MonitoredClient {
  readonly client: Ipv4;
  readonly server: Ipv4;
  readonly holds: boolean;
}

/** Size up to which the journal is never rewritten, in bytes. */
const compactFrom = 65_536;
/** Length of a long line, in bytes. */
const lineBytes = 80;

/** The state after the entries of the journal. */
export class MonitoredRecord {
  /** NSM state number of the server: odd while it runs, and another one after each start. */
  state = 0;
  readonly clients = new Map<Ipv4, MonitoredClient>();

  replay(entry: MonitoredEntry): void {
    if ('state' in entry) this.state = entry.state;
    else if ('forget' in entry) this.clients.delete(entry.forget);
    else this.clients.set(entry.client, entry);
  }

  *entries(): Iterable<MonitoredEntry> {
    yield { state: this.state };
    yield* this.clients.values();
  }
}

/** Returns the state number for a new start of the server: the next odd one. It begins again after 2^31, because NSM has a signed `int` for it. */
export function nextState(state: number): number {
  return ((state + (state % 2 === 1 ? 2 : 1)) % 0x8000_0000) | 1;
}

export class Monitored {
  private readonly record: MonitoredRecord;
  private readonly store: MonitoredStore;
  /** Clients whose entry may not be on disk yet. */
  private readonly writing = new Map<Ipv4, Promise<void>>();

  /** Gives the server its next state number, which is on disk when this returns. Throws the errors of the store. */
  constructor(record: MonitoredRecord, store: MonitoredStore) {
    this.record = record;
    this.store = store;
    record.state = nextState(record.state);
    store.compact(record.entries());
  }

  get state(): number {
    return this.record.state;
  }

  get clients(): Iterable<MonitoredClient> {
    return this.record.clients.values();
  }

  /** Notes that a client holds locks. Settles when that is on disk; undefined if it already is. If it cannot be written, rejects and drops the note. */
  hold(client: Ipv4, server: Ipv4): Promise<void> | undefined {
    const known = this.record.clients.get(client);
    if (known?.holds === true && known.server === server) return this.writing.get(client);
    const written = this.write({ client, server, holds: true }).finally(() => {
      if (this.writing.get(client) === written) this.writing.delete(client);
    });
    this.writing.set(client, written);
    return written;
  }

  /** Notes that a client has lost its locks, but must still be told of the restart. */
  lose(client: Ipv4): void {
    const known = this.record.clients.get(client);
    if (known?.holds === true) this.note({ ...known, holds: false });
  }

  forget(client: Ipv4): void {
    if (this.record.clients.has(client)) this.note({ forget: client });
  }

  holds(client: Ipv4): boolean {
    return this.record.clients.get(client)?.holds ?? false;
  }

  private async write(entry: MonitoredClient): Promise<void> {
    try {
      this.note(entry);
      await this.store.stable();
    } catch (error) {
      this.record.clients.delete(entry.client);
      throw error;
    }
  }

  private note(entry: MonitoredEntry): void {
    this.store.append(entry);
    this.record.replay(entry);
    if (this.store.isLost || this.store.size > compactFrom + 4 * lineBytes * this.record.clients.size) this.store.compact(this.record.entries());
  }
}
