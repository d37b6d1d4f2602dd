// A lock service with a virtual clock and scripted clients.
import { type Ipv4, ipv4 } from '../../src/base/addresses.ts';
import { ByteReader, ByteWriter } from '../../src/base/bytes.ts';
import type { Reachability } from '../../src/base/network/tcp-probe.ts';
import { readTestArguments } from '../../src/protocols/nlm/arguments.ts';
import type { RemoteCall, RemoteReply } from '../../src/protocols/nlm/calls/remote-call.ts';
import type { LockAccessChecks, LockDependencies, NlmCaller } from '../../src/protocols/nlm/dependencies.ts';
import { LockService, type LockServiceOptions } from '../../src/protocols/nlm/lock-service.ts';
import { type LostEntry, LostLocks, readLostEntry } from '../../src/protocols/nlm/lost-locks.ts';
import { MonitoredClients, type MonitoredEntry, MonitoredRecord } from '../../src/protocols/nlm/monitored.ts';
import {
  type LockArguments,
  type NlmLock,
  type NlmStatus,
  nlmProcedures,
  nlmProgram,
} from '../../src/protocols/nlm/nlm.ts';
import { nsmProgram, readStateChange } from '../../src/protocols/nlm/nsm.ts';
import { writeStatusResult } from '../../src/protocols/nlm/results.ts';
import { settle, VirtualTimers } from './virtual-timers.ts';

export const server = ipv4('10.0.0.254');
export const one = ipv4('10.0.0.1');
export const two = ipv4('10.0.0.2');

/** A client's reaction to a call: a status, `unreachable`, or `silent` (received but no reply). */
export type Reaction = NlmStatus | 'unreachable' | 'silent';

export interface SentCall {
  readonly to: Ipv4;
  readonly what: keyof typeof nlmProcedures | 'NOTIFY';
  readonly cookie?: Buffer;
  readonly lock?: NlmLock;
  readonly state?: number;
  readonly from: Ipv4;
}

/** A fake disk that persists across server restarts. */
export class Disk {
  private lines: MonitoredEntry[] = [];
  isFull = false;
  readonly isLost = false;

  get size(): number {
    return this.lines.length * 60;
  }

  async appendAsync(entries: readonly MonitoredEntry[]): Promise<void> {
    this.lines.push(...entries);
  }

  stable(): Promise<void> {
    return this.isFull ? Promise.reject(new Error('no space left on device')) : Promise.resolve();
  }

  compact(entries: Iterable<MonitoredEntry>): void {
    this.lines = [...entries];
  }

  async compactIncrementally(entries: Iterable<MonitoredEntry>): Promise<void> {
    this.compact(entries);
  }

  read(): MonitoredRecord {
    const record = new MonitoredRecord();
    for (const line of this.lines) record.replay(line);
    return record;
  }
}

/** The same for lost locks, which go through JSON. */
export class LostDisk {
  private lines: string[] = [];
  private syncedLines = 0;
  isFull = false;

  append(entry: LostEntry): void {
    this.lines.push(JSON.stringify(entry));
  }

  async stable(): Promise<void> {
    await settle();
    if (this.isFull) throw new Error('no space left on device');
    this.syncedLines = this.lines.length;
  }

  cutPower(): void {
    this.lines.length = this.syncedLines;
  }

  compact(entries: Iterable<LostEntry>): void {
    if (this.isFull) throw new Error('no space left on device');
    this.lines = [...entries].map((entry) => JSON.stringify(entry));
    this.syncedLines = this.lines.length;
  }

  read(): readonly LostEntry[] {
    return this.lines.map((line) => readLostEntry(JSON.parse(line)));
  }
}

export class LockFixture {
  readonly timers = new VirtualTimers();
  readonly disk = new Disk();
  readonly lostDisk = new LostDisk();
  /** What probes of a client find; by default it answers. */
  readonly reachability = new Map<Ipv4, Reachability>();
  /** The user of the following calls; undefined is AUTH_NONE. */
  uid: number | undefined;
  readonly sentCalls: SentCall[] = [];
  readonly events: { readonly event: string; readonly fields: Readonly<Record<string, unknown>> }[] = [];
  readonly reactions = new Map<Ipv4, Reaction[]>();
  permit: LockAccessChecks['permit'] = () => 'yes';
  readonly nodes = new Set([one, two]);
  listensAtOnce = true;
  service: LockService;
  private readonly options: Partial<LockServiceOptions>;

  constructor(options: Partial<LockServiceOptions> = {}) {
    this.options = options;
    this.service = this.start();
  }

  /** Simulates a server crash and restart. */
  restart(): void {
    this.service.close();
    this.sentCalls.length = 0;
    this.service = this.start();
  }

  /** Scripts a client's reactions; the last one repeats. By default it accepts every call. */
  reacts(client: Ipv4, ...reactions: Reaction[]): void {
    this.reactions.set(client, reactions);
  }

  caller(client: Ipv4): NlmCaller {
    const { uid } = this;
    const credential: NlmCaller['credential'] =
      uid === undefined ? { flavor: 'none' } : { flavor: 'unix', machine: 'a-node', uid, gid: uid, gids: [] };
    return { client, port: 700, transport: 'tcp', server, version: 4, credential };
  }

  lock(
    client: Ipv4,
    svid: number,
    rest: Partial<LockArguments> & Partial<NlmLock> = {},
    asynchronous = false,
  ): NlmStatus | Promise<NlmStatus> {
    const args = {
      cookie: Buffer.from('c'),
      block: false,
      exclusive: true,
      reclaim: false,
      state: 1,
      ...rest,
      lock: wantedLock(svid, rest),
    };
    return this.service.lock(this.caller(client), args, { monitored: true, asynchronous });
  }

  unlock(client: Ipv4, svid: number, rest: Partial<NlmLock> = {}): NlmStatus {
    return this.service.unlock(this.caller(client), wantedLock(svid, rest));
  }

  cancel(client: Ipv4, svid: number, rest: Partial<NlmLock> = {}): NlmStatus {
    return this.service.cancel(this.caller(client), {
      cookie: Buffer.from('c'),
      exclusive: true,
      lock: wantedLock(svid, rest),
    });
  }

  test(client: Ipv4, svid: number, rest: Partial<NlmLock> = {}): NlmStatus {
    return this.service.test(this.caller(client), {
      cookie: Buffer.from('c'),
      exclusive: true,
      lock: wantedLock(svid, rest),
    }).status;
  }

  sentTo(client: Ipv4): readonly SentCall['what'][] {
    return this.sentCalls.filter(({ to }) => to === client).map(({ what }) => what);
  }

  get dependencies(): LockDependencies {
    const checks: LockAccessChecks = {
      admits: (client) => this.nodes.has(client),
      identify: (handle) => (handle.toString('latin1').startsWith('file ') ? handle.toString('latin1') : undefined),
      permit: (handle, caller, exclusive) => this.permit(handle, caller, exclusive),
    };
    const log = (_level: string, event: string, fields = {}) => void this.events.push({ event, fields });
    return {
      callbacks: checks,
      timers: this.timers,
      log,
      call: (call: RemoteCall) => this.call(call),
      probe: async (client: Ipv4) => this.reachability.get(client) ?? 'answered',
    };
  }

  private start(): LockService {
    const service = new LockService({
      dependencies: this.dependencies,
      monitored: new MonitoredClients(this.disk.read(), this.disk),
      lost: new LostLocks(this.lostDisk.read(), this.lostDisk),
      firstCookie: 7,
      ...this.options,
    });
    if (this.listensAtOnce) service.onListening();
    return service;
  }

  private async call(call: RemoteCall): Promise<RemoteReply> {
    const { to, from } = call;
    const writer = new ByteWriter();
    call.args(writer);
    const args = new ByteReader(writer.bytes());
    const reactions = this.reactions.get(to) ?? ['GRANTED'];
    const reaction = (reactions.length > 1 ? reactions.shift() : reactions[0]) ?? 'GRANTED';
    let cookie = Buffer.alloc(0);
    let what: SentCall['what'] = 'NOTIFY';
    if (call.program === nsmProgram) this.sentCalls.push({ to, from, what, ...readStateChange(args) });
    else if (call.program === nlmProgram) {
      what = call.procedure === nlmProcedures.GRANTED ? 'GRANTED' : 'GRANTED_MSG';
      const { cookie: ours, lock } = readTestArguments(args, 4);
      cookie = Buffer.from(ours);
      this.sentCalls.push({ to, from, what, cookie, lock });
    }
    if (reaction === 'unreachable') return { kind: 'unanswered', reason: 'no route', arrived: false };
    if (reaction === 'silent') return { kind: 'unanswered', reason: 'no answer', arrived: true };
    const results = new ByteWriter();
    if (what === 'GRANTED') writeStatusResult(results, 4, { cookie, status: reaction });
    return { kind: 'answered', results: new ByteReader(results.bytes()), repeated: false };
  }
}

export function wantedLock(
  svid: number,
  { handle = Buffer.from('file a'), offset = 0n, length = 10n }: Partial<NlmLock>,
): NlmLock {
  return { caller: 'a-node', handle, ownerHandle: Buffer.from(`${svid}@a-node`), svid, offset, length };
}
