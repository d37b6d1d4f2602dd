// Keeps each machine's last boot events in the journal state/boot-events, where `farm report` finds them without a
// server. The events come from the server's log; a ROM's DHCP options come from its requests.
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import type { Ipv4, Mac } from '../base/addresses.ts';
import type { Clock } from '../base/clock.ts';
import { errorMessage } from '../base/errors.ts';
import { Journal, replayUndamaged } from '../base/journal/journal.ts';
import type { Fields, Level, Log } from '../base/log.ts';
import { fullBudget, type LogBudget, servedClientLimits, spendToken } from '../base/log-budget.ts';
import { stateDirectory } from '../config/directory.ts';
import type { Node } from '../config/farm.ts';
import { checkedEntry } from '../nodes/machines/journal-entry.ts';
import type { LiveFarm } from '../overlays/live.ts';
import type { DhcpExchange } from '../protocols/dhcp/exchange.ts';
import type { DhcpPacket } from '../protocols/dhcp/packet.ts';
import { isInitramfs } from '../protocols/dhcp/pxe.ts';
import { describeOptions } from './dhcp-options.ts';
import { allowedFields } from './event-fields.ts';

/** The event whose fields are the options of a DHCP request. It is not in the log. */
export const optionsEvent = 'dhcp.options';

/** Per machine: about three boots, and the requests of a ROM, its loaders and the initramfs. */
export const maxEvents = 60;
const maxOptionEvents = 6;
/**
 * The most nodes whose events are kept. Machines that are no node have a limit of their own, so that forged MAC
 * addresses displace no node.
 */
const maxNodes = 500;
export const maxStrangers = 100;
/** Events that wait for a slow disk. Beyond this, the journal is rewritten from memory instead. */
const maxPendingEvents = 5000;
const minCompactBytes = 1 << 20;

const eventSchema = z.object({
  /** Times of the first and last repetition, in milliseconds since the epoch. */
  at: z.number().min(0).max(8.64e15),
  lastAt: z.number().min(0).max(8.64e15).optional(),
  times: z.number().optional(),
  event: z.string().regex(/^[a-z-]+\.[a-z_-]+$/),
  /** An event without any of these three is the server's. */
  node: z.string().optional(),
  mac: z.string().optional(),
  address: z.string().optional(),
  fields: z.record(z.string(), z.union([z.string(), z.number(), z.boolean()])),
});
export type BootEvent = z.infer<typeof eventSchema>;
type Machine = Pick<BootEvent, 'node' | 'mac' | 'address'>;

/** The last events of the machines that were seen last. */
class RecentEvents {
  private readonly ofNodes = new Map<string, BootEvent[]>();
  private readonly ofStrangers = new Map<string, BootEvent[]>();
  private readonly ofServer: BootEvent[] = [];

  add(event: BootEvent): void {
    const events = this.eventsOf(event);
    const isOptions = event.event === optionsEvent;
    const ofKind = events.filter((each) => (each.event === optionsEvent) === isOptions);
    const repeated = (isOptions ? ofKind : ofKind.slice(-1)).find(
      (each) => each.event === event.event && each.mac === event.mac && isDeepStrictEqual(each.fields, event.fields),
    );
    if (repeated !== undefined) {
      const times = (repeated.times ?? 1) + (event.times ?? 1);
      events[events.indexOf(repeated)] = { ...repeated, times, lastAt: event.lastAt ?? event.at };
      return;
    }
    const [oldest] = ofKind;
    if (oldest !== undefined && ofKind.length >= (isOptions ? maxOptionEvents : maxEvents))
      events.splice(events.indexOf(oldest), 1);
    events.push(event);
  }

  all(): readonly BootEvent[] {
    return [this.ofServer, ...this.ofNodes.values(), ...this.ofStrangers.values()].flat();
  }

  /** Makes the machine the most recent one, and forgets the least recent one if there are too many. */
  private eventsOf({ node, mac, address }: Machine): BootEvent[] {
    const key = node ?? mac ?? address;
    if (key === undefined) return this.ofServer;
    const machines = node === undefined ? this.ofStrangers : this.ofNodes;
    const events = machines.get(key) ?? [];
    machines.delete(key);
    machines.set(key, events);
    const [oldest = key] = machines.keys();
    if (machines.size > (node === undefined ? maxStrangers : maxNodes)) machines.delete(oldest);
    return events;
  }
}

/** Never waits for the disk while it records, and never fails: the events only serve a bug report. */
export class BootEventRecorder {
  private readonly recent = new RecentEvents();
  private readonly journal: Journal<BootEvent> | undefined;
  private live: Pick<LiveFarm, 'published'> | undefined;
  private readonly log: Log;
  private readonly clock: Clock;
  private readonly budgets: Record<'nodes' | 'others', LogBudget>;
  private pending: BootEvent[] = [];
  private needsRewrite = false;
  private compactBytes = minCompactBytes;
  private writing: Promise<void> | undefined;
  private hasFailed = false;
  private isClosed = false;

  constructor(farmDirectory: string, log: Log, clock: Clock) {
    this.log = log;
    this.clock = clock;
    this.budgets = { nodes: fullBudget(clock.now(), servedClientLimits), others: fullBudget(clock.now()) };
    const path = journalPath(farmDirectory);
    try {
      this.journal = Journal.open<BootEvent>(
        path,
        (line: unknown) => this.recent.add(checkedEntry(eventSchema, path, line)),
        (error) => this.fail(error),
      );
    } catch (error) {
      this.fail(error);
    }
  }

  /** From now on, events are assigned to the nodes of this farm. */
  follow(live: Pick<LiveFarm, 'published'>): void {
    this.live = live;
  }

  /** A log that passes everything on, and records boot events and the names of the server's warnings. */
  readonly tee: Log = (level, event, fields) => {
    this.log(level, event, fields);
    if (level !== 'debug') this.noteLogged(level, event, fields ?? {});
  };

  /** Records the options of a request from a ROM, a loader or the initramfs. */
  noteRequest({ client, mac, host }: DhcpExchange, request: DhcpPacket): void {
    const isBooting = client.loader !== 'none' || client.bootp || isInitramfs(client);
    if (!isBooting || mac === undefined || request.op !== 'request') return;
    this.record(optionsEvent, { node: host?.name, mac }, () => describeOptions(request, client));
  }

  private noteLogged(level: Level, event: string, fields: Fields): void {
    const allowed = allowedFields(event, fields);
    if (allowed === undefined) {
      if (level !== 'info') this.record(event, {}, () => ({}));
      return;
    }
    const text = (name: string): string | undefined => (typeof fields[name] === 'string' ? fields[name] : undefined);
    // In a DHCP event, `client` is the kind of firmware.
    const address = /^\d+\.\d+\.\d+\.\d+/.exec(text('client') ?? '')?.[0];
    const machine = { node: text('node'), mac: text('mac'), address };
    // Phones and laptops would displace the PCs that try to boot. state/observed has their MAC addresses.
    const isOperatingSystem = text('client')?.endsWith('/none') === true && text('asked') !== 'BOOTP';
    if (isOperatingSystem && this.findNode(machine) === undefined) return;
    this.record(event, machine, () => allowed);
  }

  private record(event: string, machine: Machine, fields: () => BootEvent['fields']): void {
    if (this.journal === undefined || this.isClosed) return;
    const at = this.clock.now();
    const node = this.findNode(machine);
    const kind = node === undefined ? 'others' : 'nodes';
    const { allowed, next } = spendToken(this.budgets[kind], at);
    this.budgets[kind] = next;
    if (!allowed) return;
    const owner = node === undefined ? machine : { node: node.name, mac: machine.mac ?? node.mac };
    const entry: BootEvent = { at, event, ...owner, fields: fields() };
    this.recent.add(entry);
    if (this.pending.length < maxPendingEvents) this.pending.push(entry);
    else this.needsRewrite = true;
    this.writing ??= this.write(this.journal);
  }

  private findNode({ node, mac, address }: Machine): Node | undefined {
    const published = this.live?.published;
    if (node !== undefined) return published?.byName.get(node);
    if (mac !== undefined) return published?.byMac.get(mac as Mac);
    return published?.byAddress.get(address as Ipv4);
  }

  private async write(journal: Journal<BootEvent>): Promise<void> {
    do {
      const events = this.pending;
      this.pending = [];
      const rewrites = this.needsRewrite || journal.size > this.compactBytes;
      this.needsRewrite = false;
      const written = rewrites ? this.rewrite(journal) : journal.appendAsync(events);
      await written.catch((error: unknown) => this.fail(error));
    } while (this.pending.length > 0);
    this.writing = undefined;
  }

  private async rewrite(journal: Journal<BootEvent>): Promise<void> {
    await journal.compactIncrementally(this.recent.all());
    this.compactBytes = Math.max(minCompactBytes, 2 * journal.size);
  }

  private fail(error: unknown): void {
    this.needsRewrite = true;
    if (this.hasFailed) return;
    this.hasFailed = true;
    const hint = 'no action is needed: farm report may lack some boot events';
    this.log('warn', 'boot-events.unkept', { error: errorMessage(error), remedy: hint });
  }

  async close(): Promise<void> {
    this.isClosed = true;
    await this.writing;
    await this.journal?.close().catch((error: unknown) => this.fail(error));
  }
}

/** Reads the journal without changing it, oldest event first. `damagedLines` were skipped. Throws system errors. */
export function readBootEvents(farmDirectory: string): {
  readonly events: readonly BootEvent[];
  readonly damagedLines: number;
} {
  const path = journalPath(farmDirectory);
  const recent = new RecentEvents();
  let damagedLines = 0;
  replayUndamaged<unknown>(
    path,
    (line) => recent.add(checkedEntry(eventSchema, path, line)),
    () => {
      damagedLines += 1;
    },
  );
  return { events: recent.all().toSorted((a, b) => a.at - b.at), damagedLines };
}

function journalPath(farmDirectory: string): string {
  return join(stateDirectory(farmDirectory), 'boot-events');
}
