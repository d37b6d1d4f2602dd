// Applies the rules to all nodes every few seconds, and carries out what they decide.
import { setTimeout as delay } from 'node:timers/promises';
import { errorMessage } from '../../base/errors.ts';
import { inParallel } from '../../base/in-parallel.ts';
import type { Node } from '../../config/farm.ts';
import { foldNames } from '../../config/host-range.ts';
import { observeNode } from '../../nodes/jobs/observed-node.ts';
import { powerIfIdle } from '../../nodes/jobs/power-if-idle.ts';
import type { NodeStatus } from '../../nodes/machines/status-response.ts';
import { runPowerCommand } from '../../power/power.ts';
import type { ServerContext } from '../../server/feature-server.ts';
import type { Trouble } from './problems.ts';
import { hasFailedToWake, maySwitchOff, type NodeMemory, nextStep, openingSoonMs, type Situation } from './rules.ts';
import { openingAt } from './schedule.ts';
import { scheduleOf, timeZoneOf } from './settings.ts';
import { readOpenings, storeOpenings } from './stored-openings.ts';

const roundMs = 2000;
const maxConcurrentNodes = 32;

interface Subject {
  readonly node: Node;
  readonly situation: Situation;
}

export class Timekeeper {
  /** The nodes whose room is open, and the nodes that need the administrator, as of the last round. */
  openNodes: ReadonlySet<string> = new Set();
  troubles: ReadonlyMap<string, Trouble> = new Map();
  private readonly context: ServerContext;
  private readonly memories = new Map<string, NodeMemory>();
  /** Why the last attempt to wake a node, or to switch it off, could not be made. */
  private readonly errors = new Map<string, string>();
  private hasUnsavedOpenings = false;
  private lastError = '';

  constructor(context: ServerContext) {
    this.context = context;
  }

  /** Resolves soon after `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    await this.logErrors(() => {
      for (const [name, wasOnIn] of Object.entries(readOpenings(this.context.live.directory)))
        this.memories.set(name, { wasOnIn });
    });
    while (!signal.aborted) {
      await this.logErrors(() => this.round(signal));
      await delay(roundMs, undefined, { signal }).catch(() => {}); // the loop's condition handles the abort
    }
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

  private async round(signal: AbortSignal): Promise<void> {
    const subjects = this.subjects();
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
    this.openNodes = new Set(subjects.flatMap(({ node, situation }) => (situation.opening ? [node.name] : [])));
    await Promise.all([this.switchOff(due.off), this.wake(due.wake, signal)]);
    this.save(subjects);
  }

  private subjects(): readonly Subject[] {
    const { live, clock, status, bootAction } = this.context;
    const { farm } = live.published;
    if (farm.nodes.every(({ profile }) => profile.hours === undefined)) return [];
    const statuses = new Map<string, NodeStatus>(status().nodes.map((node) => [node.name, node]));
    const timeZone = timeZoneOf(farm);
    const instant = clock.now();
    const times = new Map<string, Pick<Situation, 'opening' | 'opensSoon'>>();
    return farm.nodes.flatMap((node) => {
      const { name, hours, alwaysOn } = node.profile;
      const schedule = scheduleOf(node.profile, timeZone);
      const seen = statuses.get(node.name);
      if (hours === undefined || schedule === undefined || seen === undefined) return [];
      const time = times.getOrInsertComputed(name, () => ({
        opening: openingAt(schedule, instant),
        opensSoon: openingAt(schedule, instant + openingSoonMs) !== undefined,
      }));
      const bootsFarm = bootAction(node) === 'default';
      const { offAfterMs } = hours;
      return { node, situation: { ...time, now: performance.now(), status: seen, bootsFarm, alwaysOn, offAfterMs } };
    });
  }

  private troubleOf({ node, situation }: Subject, memory: NodeMemory): Trouble | undefined {
    const error = this.errors.get(node.name);
    if (hasFailedToWake(memory, situation.now) || (memory.waking !== undefined && error !== undefined))
      return { kind: 'asleep', error };
    if (!maySwitchOff(situation)) return undefined;
    return memory.idleSince !== undefined && memory.toldOffAt !== undefined && error !== undefined
      ? { kind: 'awake', error }
      : undefined;
  }

  private async wake(subjects: readonly Subject[], signal: AbortSignal): Promise<void> {
    if (subjects.length === 0) return;
    const { live, log } = this.context;
    const statuses = new Map(subjects.map(({ node, situation }) => [node, situation.status]));
    const nodes = [...statuses.keys()];
    log('info', 'hours.waking', { nodes: foldNames(nodes.map(({ name }) => name)) });
    const observe = (node: Node) => observeNode(node, statuses.get(node), () => this.access());
    for (const { node, outcome } of await runPowerCommand(nodes, 'on', live.directory, observe, { signal })) {
      if (outcome.kind === 'failed') this.errors.set(node, outcome.reason);
      else this.errors.delete(node);
    }
  }

  private async switchOff(subjects: readonly Subject[]): Promise<void> {
    const { log } = this.context;
    await inParallel(subjects, maxConcurrentNodes, async ({ node, situation }) => {
      try {
        const uses = await powerIfIdle(node, situation.status, this.access(), 'poweroff');
        this.errors.delete(node.name);
        if (uses.length === 0) log('info', 'hours.off', { node: node.name });
        else log('info', 'hours.in-use', { node: node.name, uses });
      } catch (error) {
        this.errors.set(node.name, errorMessage(error));
      }
    });
  }

  private access(): { readonly key: Buffer; readonly trust: string } {
    const { key, published } = this.context.live;
    return { key, trust: published.farm.trust };
  }

  private save(subjects: readonly Subject[]): void {
    if (!this.hasUnsavedOpenings) return;
    const entries = subjects.flatMap(({ node: { name } }) => {
      const opening = this.memories.get(name)?.wasOnIn;
      return opening === undefined ? [] : [[name, opening] as const];
    });
    storeOpenings(this.context.live.directory, Object.fromEntries(entries));
    this.hasUnsavedOpenings = false;
  }
}
