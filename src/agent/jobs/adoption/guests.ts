// Hosts the copies of other nodes' adopted processes. Each has its own farm-deputy, which ends with the stay.

import type { ChildProcess } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage, FarmError } from '../../../base/errors.ts';
import { removeTree } from '../../../base/files/remove-tree.ts';
import { homeOf } from '../../../cluster/job-id.ts';
import { callNode, serveCall } from '../../../cluster/link/link.ts';
import type { Job, Traffic } from '../../balancing-rules/job.ts';
import type { JobOffer, RefusalReason } from '../../balancing-rules/job-admission.ts';
import type { MoveReason, PendingMigrations } from '../../balancing-rules/situation.ts';
import type { HpcGuest } from '../../hpc/job-files.ts';
import { readCgroupCpuUsage } from '../../machine/cpu-usage.ts';
import {
  cancelCall,
  type HostRequest,
  type HostRequirements,
  hostCall,
  moveOnCall,
  probeCall,
} from '../../messages/adoption.ts';
import { refusalText } from '../node/refusals.ts';
import type { ThisNode } from '../node/this-node.ts';
import { type Transfers, trafficRatio } from '../proc/file-traffic.ts';
import { mayRelyOnTzcnt } from '../proc/instructions.ts';
import { ownDirectories } from './common-files.ts';
import { type Counters, countersOf } from './computing.ts';
import {
  deputiesCgroup,
  isRunning,
  signalProcess,
  startDeputyProgram,
  whyDeputyIsUnavailable,
} from './deputy-program.ts';
import { trapsCpuid, whyCpuIsUnfit } from './refusals.ts';
import type { RevocableStay } from './revocation.ts';
import {
  findRecords,
  type GuestRecord,
  type GuestStatus,
  readGuestRecord,
  readGuestStatus,
  readState,
  writeState,
} from './state-files.ts';
import { lacksInstruction } from './unfit-nodes.ts';

/** Weight of the latest second in a guest's demand and traffic. */
const smoothing = 0.3;
/** Time after which a request to move a guest is repeated. */
const requestIntervalMs = 10_000;
/** Time after which the request is repeated if the guest's home has declined it. */
const declinedPauseMs = 3000;
/** A home is asked again after this long about a node that it has ruled out. */
const avoidedMs = 600_000;
/** A home is asked again after this long about a locked guest, because it does not announce the end of a lock. */
const lockedMs = 15_000;

export interface GuestsOptions {
  readonly directory: string;
  readonly addressOf: (node: number) => string | undefined;
  /** Returns true while this node takes no guests. */
  readonly isBlocked: () => boolean;
  /** Called when a guest has arrived or left. */
  readonly onChange: () => void;
}

interface Guest extends GuestRecord {
  readonly job: JobOffer['job'];
  readonly directory: string;
  readonly since: number;
  status: GuestStatus;
  counters: Counters | undefined;
  cpu: number;
  /** Fraction of its time that it waits for trips. */
  waits: number;
  /** With the node whose files it uses without trips. */
  data: Traffic;
  askAgainAt: number;
  /** When its home has last answered that it is locked. */
  lockedAt: number;
  /** The node that it is leaving for, to balance the load. */
  goingTo?: number | undefined;
  /** The nodes that its home has ruled out, and when it did. */
  avoided?: { readonly nodes: ReadonlySet<number>; readonly at: number };
  /** The key of its stay, which only its home knows. A later agent lacks it. */
  key?: string;
}

export class Guests {
  private readonly all = new Set<Guest>();
  private readonly node: ThisNode;
  private readonly options: GuestsOptions;
  private readonly cpuModel: string;
  private measuredAt: number;
  /** The CPU time of all guests and their deputies at `measuredAt`, unless there were none. */
  private usedMs: number | undefined;

  constructor(node: ThisNode, options: GuestsOptions) {
    this.node = node;
    this.options = options;
    this.cpuModel = createHash('sha256').update(node.versions.features.join()).digest('base64');
    this.measuredAt = node.now();
    for (const record of findRecords(options.directory, readGuestRecord)) this.add(record);
  }

  /** Starts accepting guests. `verdict` is the balancer's admission control. */
  accept(verdict: (from: number, offer: JobOffer) => RefusalReason | undefined): void {
    serveCall(this.node.link, probeCall, (_from, requirements) => {
      if (this.options.isBlocked()) throw new FarmError('migrate.refused', refusalText(this.node.self, 'blocked'));
      return { unfit: this.whyUnfit(requirements) };
    });
    serveCall(this.node.link, hostCall, async (from, request) => {
      const { offer } = request;
      if (offer.job.home !== from) throw new FarmError('job.home', `node ${from} offered another node's process`);
      if (homeOf(offer.job.id) !== from) throw new FarmError('job.home', `node ${from} used another node's job id`);
      const unfit = this.whyUnfit(request);
      const refusal = verdict(from, offer);
      if (unfit !== undefined) throw new FarmError('migrate.refused', `node ${this.node.self} cannot run it: ${unfit}`);
      if (refusal !== undefined) throw new FarmError('migrate.refused', refusalText(this.node.self, refusal));
      const directories = this.node.trust.sharesFiles ? ownDirectories(this.node.versions.image) : undefined;
      return { port: await this.start(request), directories, cpuModel: this.cpuModel };
    });
    serveCall(this.node.link, cancelCall, (from, { key }) => {
      const guest = [...this.all].find((each) => each.job.home === from && each.key === key);
      signalProcess(guest?.deputy, 'SIGKILL');
    });
  }

  count(): number {
    return this.all.size;
  }

  stays(): readonly RevocableStay[] {
    return [...this.all].map(({ job, deputy }) => ({ node: job.home, deputy }));
  }

  jobs(): readonly Job[] {
    const now = this.node.now();
    return [...this.all].map(({ job, identity, since, status, cpu, waits, data, askAgainAt, lockedAt, avoided }) => ({
      id: job.id,
      home: job.home,
      cpu,
      memory: status.memory || job.memory,
      dirtyRate: 0,
      traffic: data.ratio > waits ? data : { node: job.home, ratio: waits },
      used: identity.used + status.cpuMs,
      since,
      moves: identity.moves,
      left: [{ node: job.home, at: since }],
      locked: now - lockedAt < lockedMs,
      cantMove: now < askAgainAt ? ['it is leaving'] : [],
      allowed: undefined,
      avoided: avoided !== undefined && now - avoided.at < avoidedMs ? avoided.nodes : new Set(),
      recalled: false,
    }));
  }

  leaving(): PendingMigrations['leaving'] {
    return [...this.all].flatMap(({ job, goingTo, askAgainAt }) =>
      goingTo !== undefined && this.node.now() < askAgainAt ? [{ job: job.id, to: goingTo }] : [],
    );
  }

  /** Describes the guests for /hpc/remote. */
  listed(): readonly HpcGuest[] {
    return [...this.all]
      .filter(({ status }) => status.pid !== 0)
      .map(({ job, identity: { pid: deputy, used, ...identity }, status }) => ({
        ...identity,
        pid: status.pid,
        home: job.home,
        deputy,
        memory: status.memory,
        used: used + status.cpuMs,
      }));
  }

  /** Forgets the guests that have left. Returns the CPUs that the others have used and waited for since the last call. */
  measure(): { readonly working: number; readonly waiting: number } {
    const elapsed = Math.max(1, this.node.now() - this.measuredAt);
    this.measuredAt = this.node.now();
    const total = { working: 0, waiting: 0 };
    for (const guest of this.all) {
      if (!isRunning(guest.deputy)) {
        this.remove(guest);
        continue;
      }
      const { status: before, counters: old } = guest;
      guest.status = readState(guest.directory, 'status', readGuestStatus) ?? before;
      guest.counters = guest.status.pid === 0 ? undefined : countersOf(guest.status.pid);
      if (old === undefined || guest.counters === undefined) continue;
      const working = (guest.counters.used - old.used) / elapsed;
      const waiting = (guest.counters.waited - old.waited) / elapsed;
      guest.cpu += smoothing * (working + waiting - guest.cpu);
      guest.waits += smoothing * (Math.min(1, (guest.status.overheadMs - before.overheadMs) / elapsed) - guest.waits);
      guest.data = this.nextDataTraffic(guest, before, elapsed, working * elapsed);
      total.working += working;
      total.waiting += waiting;
    }
    // Deputies, and guests that have come or gone meanwhile, must not be taken for programs of this node's users.
    return { ...total, working: Math.max(total.working, this.takeUsedMs() / elapsed) };
  }

  /** Moves the guest with this job id or local pid. Returns false if there is none. */
  send(which: string | number, to: number, reason: MoveReason): boolean {
    const guest = [...this.all].find(({ job, status }) => job.id === which || status.pid === which);
    if (guest === undefined) return false;
    guest.askAgainAt = this.node.now() + requestIntervalMs;
    guest.goingTo = reason === 'cost' ? to : undefined;
    callNode(this.node.link, guest.job.home, moveOnCall, {
      job: guest.job.id,
      to,
      reason,
      waits: Math.max(0, Math.min(guest.waits, 1 - guest.cpu)),
    }).then(
      ({ locked, stays, avoided }) => {
        guest.lockedAt = locked ? this.node.now() : Number.NEGATIVE_INFINITY;
        guest.avoided = { nodes: new Set(avoided), at: this.node.now() };
        if (!stays) return;
        guest.goingTo = undefined;
        guest.askAgainAt = this.node.now() + (avoided.includes(to) ? 0 : declinedPauseMs);
      },
      (error: unknown) => {
        guest.goingTo = undefined;
        // The deputies need no agent to bring it home.
        this.node.log('warn', 'move.refused', { job: guest.job.id, to, reason: errorMessage(error) });
        if (reason !== 'cost') signalProcess(guest.deputy, 'SIGTERM');
      },
    );
    return true;
  }

  /** Returns the CPU time of all guests and their deputies since the last call. */
  private takeUsedMs(): number {
    const before = this.usedMs;
    if (before === undefined) return 0;
    const usedMs = guestsCpuTime();
    this.usedMs = this.all.size === 0 ? undefined : usedMs;
    return usedMs - before;
  }

  private nextDataTraffic({ status, data }: Guest, before: GuestStatus, elapsedMs: number, usedMs: number): Traffic {
    const node = status.dataNode || data.node;
    const ratio = trafficRatio({
      ...transfersBetween(before, status),
      elapsedMs,
      usedMs: node === this.node.self ? undefined : usedMs,
    });
    return { node, ratio: data.ratio + smoothing * (ratio - data.ratio) };
  }

  private whyUnfit({ homeFeatures, neededFeatures, avoidedCpus }: HostRequirements): string | undefined {
    const { kernel, features } = this.node.versions;
    const unavailable = whyDeputyIsUnavailable(kernel);
    if (unavailable !== undefined) return `the node ${unavailable}`;
    if (avoidedCpus.includes(this.cpuModel)) return lacksInstruction;
    return whyCpuIsUnfit(features, homeFeatures, neededFeatures);
  }

  private async start({ offer, identity, key, neededFeatures }: HostRequest): Promise<number> {
    const { job } = offer;
    const { directory: top, addressOf } = this.options;
    const name = `${job.id}.${Date.now()}`;
    const directory = join(top, name);
    mkdirSync(directory, { mode: 0o700 });
    const cpuid = trapsCpuid(this.node.versions.features) ? 'trap-cpuid' : 'keep-cpuid';
    const args = ['guest', addressOf(this.node.self) ?? '', addressOf(job.home) ?? '', cpuid];
    if (this.node.trust.sharesFiles) args.push('take-files');
    if (!mayRelyOnTzcnt(neededFeatures)) args.push('baseline');
    let started: ReturnType<typeof startDeputyProgram>;
    try {
      started = startDeputyProgram(directory, args, 'pipe');
    } catch (error) {
      // biome-ignore lint/plugin/recursiveDeletion: the agent has made it in the node's /run
      removeTree(directory);
      throw error;
    }
    const { child, id: deputy } = started;
    const guest = this.add({ name, offer, identity, deputy });
    writeState(directory, 'record', JSON.stringify({ name, offer, identity, deputy }));
    child.once('exit', () => this.remove(guest));
    this.options.onChange();
    this.usedMs ??= guestsCpuTime();
    guest.key = key;
    return await exchangeKeyForPort(child, key);
  }

  private add(record: GuestRecord): Guest {
    const { home, traffic } = record.offer.job;
    const guest = {
      ...record,
      job: record.offer.job,
      directory: join(this.options.directory, record.name),
      since: this.node.now(),
      status: { pid: 0, cpuMs: 0, overheadMs: 0, memory: 0, dataBytes: 0, dataMs: 0, dataNode: 0, linkBytes: 0 },
      counters: undefined,
      cpu: record.offer.job.cpu,
      waits: 0,
      data: traffic.node === home ? { node: this.node.self, ratio: 0 } : traffic,
      askAgainAt: Number.NEGATIVE_INFINITY,
      lockedAt: Number.NEGATIVE_INFINITY,
    };
    this.all.add(guest);
    return guest;
  }

  private remove(guest: Guest): void {
    if (!this.all.delete(guest)) return;
    // biome-ignore lint/plugin/recursiveDeletion: the agent has made it in the node's /run
    removeTree(guest.directory);
    this.options.onChange();
  }
}

const guestsCpuTime = (): number => readCgroupCpuUsage(deputiesCgroup('guest')).used;

/** Returns what a guest has transferred between two reports of its deputy. */
export function transfersBetween(before: GuestStatus, now: GuestStatus): Omit<Transfers, 'elapsedMs'> {
  const growth = (counter: keyof GuestStatus): number => now[counter] - before[counter];
  return { nodeBytes: growth('dataBytes'), otherBytes: growth('linkBytes'), blockedMs: growth('dataMs') };
}

/** Closes the pipes afterwards, since the deputy may outlive the agent. Rejects with its message if it exits. */
function exchangeKeyForPort(deputy: ChildProcess, key: string): Promise<number> {
  return new Promise<number>((resolve, reject) => {
    let message = '';
    deputy.stdin?.on('error', () => {}).end(key); // if it has failed, it prints why
    deputy.stderr?.on('data', (chunk) => (message += chunk));
    deputy.stdout?.once('data', (port) => resolve(Number(String(port))));
    deputy.once('close', () => reject(new FarmError('migrate.refused', message.trim() || 'farm-deputy has exited')));
  }).finally(() => {
    for (const stream of deputy.stdio) stream?.destroy();
  });
}
