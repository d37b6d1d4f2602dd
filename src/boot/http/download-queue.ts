// Admits large downloads in order of arrival (src/boot/README.md#the-download-queue has the reasons).
//
// The queue sends nothing itself. A response calls `join`, and then `next` before each write, which tells it when it
// may write and how much. Entries are sorted by position, and the first `limit` that are not stalled run:
//
//   waiting  -- is among the first `limit` -->  running  -- a write takes over a second -->  stalled
//      ^  ^                                        |                                            |
//      |  +-- an earlier position has joined ------+                                            |
//      +----- the write has ended --------------------------------------------------------------+
//
// - A waiting download gets a trickle every two seconds, so that its client does not time out.
// - A stalled download frees its slot, so that PCs that were switched off cannot hold up the others.
// - A position belongs to a client's ticket, not to one download. So the initramfs of a PC goes ahead of the kernels of
//   later PCs. A ticket ends after five downloads or an idle minute, so that nobody stays in front for ever.
//
// While downloads wait, a timer measures the total rate, and download-limit.ts raises or lowers `limit`. When the queue
// is empty, the limit returns to its minimum.

import type { Ipv4 } from '../../base/addresses.ts';
import type { Clock } from '../../base/clock.ts';
import { minDownloads, nextLimit, type RateSample } from './download-limit.ts';

/** Responses up to this size never wait: menus, signatures, iPXE and shim. */
export const maxUnqueuedBytes = 1_048_576;

const tickMs = 250;

/** Two seconds. Clients give up after a silence of 5 s (EDK2), 30 s (GRUB, the initramfs' wget) or 120 s (iPXE). */
const trickleTicks = 8;
export const trickleBytes = 512;

/** A download whose write takes longer than this second yields its slot until the write ends. */
const stallTicks = 4;
/** Size of a write while others wait. A larger one would make a slow client look stalled. */
const contendedWriteBytes = 131_072;

/** After a change of the limit, socket buffers fill or drain for a tick. The rate is measured over the next two. */
const settleTicks = 1;
const measureTicks = 2;

/** A client keeps its position for a boot's downloads: GRUB, kernel, initramfs, its fallback and the root. */
const downloadsPerTicket = 5;
const ticketLifetimeMs = 60_000;

/** Permission for one write. */
export interface Grant {
  readonly maxBytes: number;
  /** True if the download still waits, and the write only keeps its client from timing out. */
  readonly isTrickle: boolean;
}

export interface QueuedDownload {
  /** Resolves when the next write may start. `sentBytes` is the size of the write that has just ended. */
  next(sentBytes: number): Promise<Grant>;
  /** Frees the position, and resolves a pending `next`. May be called again. */
  leave(): void;
}

interface Ticket {
  readonly position: number;
  downloads: number;
  usedAt: number;
}

interface Entry {
  readonly client: Ipv4;
  readonly ticket: Ticket;
  state: 'waiting' | 'running' | 'stalled' | 'left';
  /** The tick of the latest grant; undefined before the first. */
  grantedAt: number | undefined;
  /** Set while the download waits in `next`. */
  resolve: ((grant: Grant) => void) | undefined;
}

const trickle: Grant = { maxBytes: trickleBytes, isTrickle: true };

/** The queue of one network port. */
export class DownloadQueue {
  private readonly clock: Clock;
  /** Sorted by position. The first `limit` that are not stalled run. */
  private readonly entries: Entry[] = [];
  private readonly tickets = new Map<Ipv4, Ticket>();
  private nextPosition = 0;
  private limit = minDownloads;
  private isContended = false;
  private timer: NodeJS.Timeout | undefined;
  private ticks = 0;
  private measurement = { ticks: 0, startedAt: 0, bytes: 0 };
  private lastSample: RateSample | undefined;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  waitingClients(): readonly Ipv4[] {
    return this.entries.filter(({ state }) => state === 'waiting').map(({ client }) => client);
  }

  join(client: Ipv4): QueuedDownload {
    const ticket = this.ticketFor(client);
    const entry: Entry = { client, ticket, state: 'waiting', grantedAt: undefined, resolve: undefined };
    const ahead = this.entries.findLastIndex((other) => other.ticket.position <= ticket.position);
    this.entries.splice(ahead + 1, 0, entry);
    this.timer ??= setInterval(() => this.tick(), tickMs).unref();
    this.assignSlots();
    return { next: (sentBytes) => this.next(entry, sentBytes), leave: () => this.leave(entry) };
  }

  private ticketFor(client: Ipv4): Ticket {
    const now = this.clock.now();
    for (const [owner, { usedAt }] of this.tickets) {
      if (Math.abs(now - usedAt) < ticketLifetimeMs) break;
      this.tickets.delete(owner);
    }
    let ticket = this.tickets.get(client);
    if (ticket === undefined || ticket.downloads >= downloadsPerTicket) {
      ticket = { position: this.nextPosition, downloads: 0, usedAt: now };
      this.nextPosition += 1;
    }
    ticket.downloads += 1;
    this.keepTicket(client, ticket);
    return ticket;
  }

  private keepTicket(client: Ipv4, ticket: Ticket): void {
    ticket.usedAt = this.clock.now();
    // This moves it to the end, so that the oldest tickets come first.
    this.tickets.delete(client);
    this.tickets.set(client, ticket);
  }

  private next(entry: Entry, sentBytes: number): Promise<Grant> {
    this.measurement.bytes += sentBytes;
    return new Promise((resolve) => {
      entry.resolve = resolve;
      if (entry.state === 'stalled') {
        entry.state = 'waiting';
        this.assignSlots();
      } else if (entry.state === 'running') this.grant(entry, this.fullWrite());
      // The first write carries the response's headers.
      else if (entry.state === 'left' || entry.grantedAt === undefined) this.grant(entry, trickle);
    });
  }

  private leave(entry: Entry): void {
    if (entry.state === 'left') return;
    entry.state = 'left';
    this.grant(entry, trickle);
    this.entries.splice(this.entries.indexOf(entry), 1);
    this.keepTicket(entry.client, entry.ticket);
    this.assignSlots();
    if (this.entries.length > 0) return;
    clearInterval(this.timer);
    this.timer = undefined;
    this.limit = minDownloads;
    this.forgetRate();
  }

  private fullWrite(): Grant {
    return { maxBytes: this.isContended ? contendedWriteBytes : Number.POSITIVE_INFINITY, isTrickle: false };
  }

  private grant(entry: Entry, grant: Grant): void {
    const { resolve } = entry;
    if (resolve === undefined) return;
    entry.resolve = undefined;
    entry.grantedAt = this.ticks;
    resolve(grant);
  }

  /** A download that loses its slot to an earlier position waits again after its current write. */
  private assignSlots(): void {
    const candidates = this.entries.filter(({ state }) => state !== 'stalled');
    this.isContended = candidates.length > this.limit;
    candidates.forEach((entry, index) => {
      entry.state = index < this.limit ? 'running' : 'waiting';
      if (entry.state === 'running') this.grant(entry, this.fullWrite());
    });
  }

  /** Counts ticks rather than time, so that a pause of the server does not make its clients look stalled. */
  private tick(): void {
    this.ticks += 1;
    for (const entry of this.entries) {
      const age = this.ticks - (entry.grantedAt ?? this.ticks);
      if (entry.resolve === undefined) {
        if (age > stallTicks) entry.state = 'stalled';
      } else if (age >= trickleTicks) this.grant(entry, trickle);
    }
    if (this.isContended) this.adjustLimit();
    else this.forgetRate();
    this.assignSlots();
  }

  private adjustLimit(): void {
    const now = this.clock.now();
    const ticks = this.measurement.ticks + 1;
    this.measurement = ticks === settleTicks ? { ticks, startedAt: now, bytes: 0 } : { ...this.measurement, ticks };
    if (ticks < settleTicks + measureTicks) return;
    const { startedAt, bytes } = this.measurement;
    const sample = { limit: this.limit, bytesPerSecond: (bytes * 1000) / Math.max(1, now - startedAt) };
    this.limit = nextLimit(this.lastSample, sample);
    this.lastSample = sample;
    this.measurement.ticks = 0;
  }

  /** While nobody waits, the rate says nothing about the limit. */
  private forgetRate(): void {
    this.lastSample = undefined;
    this.measurement.ticks = 0;
  }
}
