// Keeps this node's network swap as farm.yaml asks: borrows what is missing, then returns areas that have failed or
// whose lender needs them.
import { readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import type { Ipv4 } from '../../base/addresses.ts';
import { errorMessage } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { shuffled } from '../../base/shuffle.ts';
import { callNode, type Link } from '../../cluster/link/link.ts';
import { borrowCall } from '../../cluster/messages/swap.ts';
import { parseMemory } from '../machine/proc.ts';
import { attachArea, detachArea, dropReplica, listAreas } from './areas.ts';
import {
  type Area,
  areasToReturn,
  missingAreaBytes,
  possibleLenders,
  replicasToDrop,
  type Situation,
} from './rules.ts';

const pollMs = 2000;
/** A lender or an area is left alone this long after a failure. */
const retryDelayMs = 20_000;
/** Bounds the time for which refusals keep areas from being returned. */
const maxRequestsPerStep = 4;

export interface BorrowerOptions {
  /** Undefined unless the server lends. */
  readonly server: Ipv4 | undefined;
  readonly peersBytes: number;
  readonly link: Pick<Link, 'call'>;
  readonly peers: () => Situation['peers'];
  /** Receives each new list of this node's areas. */
  readonly onAreas: (areas: readonly Area[]) => void;
  readonly log: Log;
}

export class Borrower {
  private readonly options: BorrowerOptions;
  /** The last failure by lender or area. It is logged only once. */
  private readonly failures = new Map<string, { readonly at: number; readonly reason: string }>();
  private mayBorrow = true;
  private isClosed = false;

  constructor(options: BorrowerOptions) {
    this.options = options;
    void this.follow();
  }

  stopBorrowing(): void {
    this.mayBorrow = false;
  }

  /** The areas stay, for the next agent. */
  close(): void {
    this.isClosed = true;
  }

  private async follow(): Promise<void> {
    while (!this.isClosed) {
      await this.attempt(['this node'], () => this.step());
      await delay(pollMs, undefined, { ref: false });
    }
  }

  /** Drops dead lenders, or attaches or detaches at most one area. */
  private async step(): Promise<void> {
    const { peers, onAreas, log } = this.options;
    const areas = await listAreas();
    onAreas(areas);
    const situation = {
      areas,
      peers: peers(),
      availableBytes: parseMemory(readFileSync('/proc/meminfo', 'latin1')).free,
    };
    const drops = replicasToDrop(situation).filter(({ area }) => this.isDue(area.name));
    for (const { area, index } of drops)
      if (await this.attempt([area.name], () => dropReplica(area.name, index)))
        log('warn', 'swap.dropped', { area: area.name, lender: area.replicas[index]?.lender });
    if (drops.length > 0) return;
    const returns = areasToReturn(situation).filter(({ area }) => this.isDue(area.name));
    // An area with pages needs its replacement first.
    const next = returns.find(({ area, reason }) => reason === 'lost' || !area.usage?.usedBytes);
    if (next === undefined && this.mayBorrow && (await this.borrow(situation))) return;
    const { area, reason } = next ?? returns[0] ?? {};
    if (area === undefined) return;
    const bytes = area.usage?.usedBytes ?? 0;
    if (reason === 'lost' && bytes > 0) log('error', 'swap.lost', { area: area.name, bytes });
    await this.attempt([area.name], async () => {
      // Linux leaves requests that were in flight on a broken connection pending, and swapoff would wait for them.
      if (reason === 'lost') for (const index of area.replicas.keys()) await dropReplica(area.name, index);
      await detachArea(area.name);
      if (reason !== 'incomplete') log('info', 'swap.returned', { area: area.name, reason, bytes });
    });
  }

  /** Returns true if it has attached an area. */
  private async borrow(situation: Situation): Promise<boolean> {
    const { server, peersBytes, link } = this.options;
    const lacksServer = server !== undefined && !situation.areas.some(({ kind }) => kind === 'server');
    if (lacksServer && this.isDue(server)) return await this.attach('server', [server]);
    const bytes = missingAreaBytes(situation, peersBytes);
    if (bytes === undefined) return false;
    // Nodes that boot together must not all choose the same lenders.
    const candidates = shuffled(possibleLenders(situation, bytes).filter(([address]) => this.isDue(address)));
    if (candidates.length < 2) return false;
    const lenders: Ipv4[] = [];
    for (const [address, { id }] of candidates.slice(0, maxRequestsPerStep)) {
      if (await this.attempt([address], () => callNode(link, id, borrowCall, { bytes }))) lenders.push(address);
      if (lenders.length === 2) return await this.attach('peers', lenders);
    }
    return false;
  }

  private attach(kind: Area['kind'], lenders: readonly Ipv4[]): Promise<boolean> {
    return this.attempt(lenders, async () => {
      const area = await attachArea(kind, lenders);
      for (const lender of lenders) this.failures.delete(lender);
      this.options.log('info', 'swap.borrowed', { area, lenders: lenders.join(' ') });
    });
  }

  private isDue(subject: string): boolean {
    const failure = this.failures.get(subject);
    return failure === undefined || performance.now() - failure.at >= retryDelayMs;
  }

  /** Returns false if `work` fails, which counts against all `subjects`. */
  private async attempt(subjects: readonly string[], work: () => Promise<void>): Promise<boolean> {
    try {
      await work();
      return true;
    } catch (error) {
      const reason = errorMessage(error);
      if (subjects.some((subject) => this.failures.get(subject)?.reason !== reason))
        this.options.log('warn', 'swap.failed', { at: subjects.join(' '), reason });
      for (const subject of subjects) this.failures.set(subject, { at: performance.now(), reason });
      return false;
    }
  }
}
