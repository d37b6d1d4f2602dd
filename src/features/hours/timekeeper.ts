// Applies the rules to all nodes every few seconds, and carries out what they decide.
import { setTimeout as delay } from 'node:timers/promises';
import { steadyOf } from '../../base/clock.ts';
import { errorMessage } from '../../base/errors.ts';
import { inParallel } from '../../base/in-parallel.ts';
import type { Node } from '../../config/farm.ts';
import { foldNames } from '../../config/host-range.ts';
import { followRenames, type Identities, identitiesOf } from '../../nodes/machines/renames.ts';
import type { NodeStatus } from '../../nodes/machines/status-response.ts';
import type { ServerContext } from '../../server/feature-server.ts';
import type { Calendars } from './calendar-files.ts';
import type { HoursEffects } from './effects.ts';
import { hoursOf } from './node-hours.ts';
import type { Trouble } from './problems.ts';
import { hasHours, type RoomTimes, roomHours, roomTimes } from './room-times.ts';
import {
  hasFailedToWake,
  ignoresOrders,
  isKeptOn,
  maySwitchOff,
  type NodeMemory,
  nextStep,
  type Situation,
} from './rules.ts';

const roundMs = 2000;
const maxConcurrentNodes = 32;

interface Subject {
  readonly node: Node;
  readonly situation: Situation;
}

export class Timekeeper {
  /** The time, whether the hours keep each node on, and the nodes that need the administrator, as of the last round. */
  times: RoomTimes | undefined;
  keepsOn: ReadonlyMap<string, boolean> = new Map();
  troubles: ReadonlyMap<string, Trouble> = new Map();
  calendars: Calendars = new Map();
  private readonly context: ServerContext;
  private readonly effects: HoursEffects;
  private memories = new Map<string, NodeMemory>();
  private identities: Identities = {};
  /** The nodes of farm.yaml whose names the memories have. */
  private followed: readonly Node[] | undefined;
  /** Why the last attempt to wake a node, or to switch it off, could not be made. */
  private readonly errors = new Map<string, string>();
  private hasUnsavedOpenings = false;
  private lastError = '';

  constructor(context: ServerContext, effects: HoursEffects) {
    this.context = context;
    this.effects = effects;
  }

  /** Resolves soon after `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    await this.logErrors(() => this.load());
    while (!signal.aborted) {
      await this.logErrors(() => this.round(signal));
      await delay(roundMs, undefined, { signal }).catch(() => {}); // the loop's condition handles the abort
    }
  }

  load(): void {
    const stored = this.effects.read();
    for (const [name, wasOnIn] of Object.entries(stored.wasOnIn)) this.memories.set(name, { wasOnIn });
    this.identities = stored.identities ?? {};
  }

  private async logErrors(work: () => unknown): Promise<void> {
    try {
      await work();
      this.lastError = '';
    } catch (error) {
      const reason = errorMessage(error);
      if (reason !== this.lastError) this.context.log('error', 'hours.failed', { reason });
      this.lastError = reason;
    }
  }

  async round(signal: AbortSignal): Promise<void> {
    const { live, clock } = this.context;
    const { farm } = live.published;
    const instant = clock.now();
    const zone = hasHours(farm) ? await this.effects.zones.at(farm.hoursTimeZone, instant) : undefined;
    this.calendars = await this.effects.calendars.at(farm, instant);
    this.times = zone && roomTimes(roomHours(farm, this.calendars), zone, instant);
    const subjects = this.times === undefined ? [] : this.subjects(farm.nodes, this.times);
    if (subjects.length > 0) this.followNames(farm.nodes);
    const due: Record<'wake' | 'off', Subject[]> = { wake: [], off: [] };
    const troubles = new Map<string, Trouble>();
    for (const subject of subjects) {
      const { name } = subject.node;
      const before = this.memories.get(name) ?? {};
      const { memory, action } = nextStep(before, subject.situation);
      this.memories.set(name, memory);
      if (memory.wasOnIn !== before.wasOnIn) this.hasUnsavedOpenings = true;
      if (action !== undefined) due[action].push(subject);
      const trouble = this.troubleOf(subject, memory);
      if (trouble !== undefined) troubles.set(name, trouble);
    }
    this.troubles = troubles;
    this.keepsOn = new Map(subjects.map(({ node, situation }) => [node.name, isKeptOn(situation)]));
    await Promise.all([this.switchOff(due.off), this.wake(due.wake, signal)]);
    await this.save();
  }

  private subjects(nodes: readonly Node[], times: RoomTimes): readonly Subject[] {
    const { clock, status, bootAction } = this.context;
    const statuses = new Map<string, NodeStatus>(status().nodes.map((node) => [node.name, node]));
    const { time } = times;
    const instant = clock.now();
    const now = steadyOf(clock).now();
    return nodes.flatMap((node) => {
      const own = hoursOf(node);
      const room = own && times[own.owner].find(({ name }) => name === own.name);
      const seen = statuses.get(node.name);
      if (own === undefined || room === undefined || seen === undefined) return [];
      const silentMs = instant - (seen.lastSeen ?? Number.NEGATIVE_INFINITY);
      const bootsFarm = bootAction(node) === 'default';
      const { offAfterMs } = own.hours;
      const { alwaysOn } = node.profile;
      const { opening, opensSoon } = room;
      return {
        node,
        situation: { opening, opensSoon, now, time, status: seen, silentMs, bootsFarm, alwaysOn, offAfterMs },
      };
    });
  }

  private followNames(nodes: readonly Node[]): void {
    if (nodes === this.followed) return;
    const identities = identitiesOf(nodes);
    const newName = followRenames(this.identities, identities);
    const memories = new Map<string, NodeMemory>();
    for (const [name, memory] of this.memories) {
      const renamed = newName(name);
      if (renamed !== undefined) memories.set(renamed, memory);
    }
    this.memories = memories;
    this.identities = identities;
    this.followed = nodes;
  }

  private troubleOf({ node, situation }: Subject, memory: NodeMemory): Trouble | undefined {
    const error = this.errors.get(node.name);
    if (
      hasFailedToWake(memory, situation.now, situation.status.stage) ||
      (memory.waking !== undefined && error !== undefined)
    )
      return { kind: 'asleep', error };
    if (!maySwitchOff(situation)) return undefined;
    if (memory.idleSince === undefined || memory.toldOffAt === undefined) return undefined;
    if (error !== undefined) return { kind: 'awake', error };
    return ignoresOrders(memory) ? { kind: 'awake', error: 'it accepts the order, but goes on running' } : undefined;
  }

  private async wake(subjects: readonly Subject[], signal: AbortSignal): Promise<void> {
    if (subjects.length === 0) return;
    const statuses = new Map(subjects.map(({ node, situation }) => [node, situation.status]));
    const { log } = this.context;
    log('info', 'hours.waking', { nodes: foldNames(subjects.map(({ node }) => node.name)) });
    for (const { node, outcome } of await this.effects.wake(statuses, signal)) {
      if (outcome.kind === 'failed') this.errors.set(node, outcome.reason);
      else this.errors.delete(node);
    }
  }

  private async switchOff(subjects: readonly Subject[]): Promise<void> {
    const { log } = this.context;
    await inParallel(subjects, maxConcurrentNodes, async ({ node, situation }) => {
      try {
        const uses = await this.effects.switchOffIfIdle(node, situation.status);
        this.errors.delete(node.name);
        if (uses.length === 0) log('info', 'hours.off', { node: node.name });
        else log('info', 'hours.in-use', { node: node.name, uses });
      } catch (error) {
        this.errors.set(node.name, errorMessage(error));
      }
    });
  }

  private async save(): Promise<void> {
    if (!this.hasUnsavedOpenings) return;
    const entries = [...this.memories].flatMap(([name, { wasOnIn }]) =>
      wasOnIn === undefined ? [] : [[name, wasOnIn] as const],
    );
    await this.effects.write({ wasOnIn: Object.fromEntries(entries), identities: this.identities });
    this.hasUnsavedOpenings = false;
  }
}
