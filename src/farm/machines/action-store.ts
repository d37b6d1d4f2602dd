// Keeps the ordered boot actions of all machines in the journal state/actions. Orders are on disk before they take effect.
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod';
import { FarmError, sentence } from '../../base/errors.ts';
import { Journal, readJournal } from '../../base/journal.ts';
import type { Log } from '../../base/log.ts';
import type { BootAction } from '../../boot/plan.ts';
import { type ActionEvent, actionNow, afterEvent, bootActions, nothingOrdered, type OrderedActions, orderedActionsSchema } from '../config/actions.ts';
import { stateDirectory } from '../config/directory.ts';
import { identityText, identityTexts } from '../config/farm.ts';
import type { FollowedFarm, Published } from '../published/live.ts';
import { checkedEntry } from './journal-entry.ts';

/** The most characters of an `identityText`: a relay's port has two ids of at most 255 bytes, in hex. */
const longestIdentity = 2048;

const commandSchema = z.strictObject({
  id: z.string().min(1).max(64),
  /** The `identityText` of each machine, not its name: another machine may get the name, and must not lose its disk by an order for this one. */
  nodes: z.array(z.string().min(1).max(longestIdentity)).min(1).max(100_000),
  action: z.enum(bootActions),
  once: z.boolean(),
});

/** One call of `farm boot`. By the id the server recognises a command that comes by the journal and by the control socket. */
export type ActionCommand = Readonly<z.infer<typeof commandSchema>>;

/** The lines of the journal. `at` is in milliseconds since the epoch, and `node` an `identityText`. Compaction writes the last two forms. */
const entrySchema = z.union([
  z.object({ at: z.number(), command: commandSchema }),
  z.object({ at: z.number(), node: z.string(), event: z.enum(['menu', 'began', 'running']) }),
  z.object({ node: z.string(), ordered: orderedActionsSchema }),
  z.object({ taken: z.array(z.string()) }),
]);
type Entry = z.infer<typeof entrySchema>;

/** Bytes after which the journal is written anew with one line for each machine: a day of a thousand machines. */
const compactSize = 1 << 20;

/** Number of command ids that are remembered. A command comes twice only if the server starts at that moment. */
const takenMax = 1000;

/** Milliseconds between two journal lines for a loader that fails, and fetches its menu every few seconds. */
const seenInterval = 60_000;

/** A system has outlived a menu if it started at least this much earlier. The margin covers the two clocks' errors. */
const uptimeMarginMs = 10_000;

interface State {
  /** The actions of each machine, by `identityText`. */
  readonly ordered: Map<string, OrderedActions>;
  /** Ids of the last commands, in the order in which they came. */
  readonly taken: Set<string>;
}

/** The boot actions, with their journal open for writing. Only the server opens it: a journal has one writer. */
export class BootActions {
  private readonly live: FollowedFarm;
  private readonly state: State;
  private readonly journal: Journal<Entry>;
  private readonly log: Log;

  /** Reads the journal. Throws `journal.damaged`. */
  constructor(live: FollowedFarm, log: Log) {
    this.live = live;
    this.log = log;
    this.state = emptyState();
    mkdirSync(stateDirectory(live.directory), { recursive: true });
    const path = journalPath(live.directory);
    this.journal = Journal.open<Entry>(path, (line: unknown) => replay(this.state, checkedEntry(entrySchema, path, line)));
    this.follow(live.published);
    live.onPublish((published) => this.follow(published));
  }

  /** Moves the orders of machines that have another identity in farm.yaml now. Forgets those of machines that have left the farm. */
  private follow({ farm }: Published): void {
    const machines = new Set(farm.nodes.map(identityText));
    for (const [machine, ordered] of [...this.state.ordered]) {
      if (machines.has(machine)) continue;
      // Older journals name the node instead of its identity.
      const heir = farm.nodes.find((node) => node.name === machine || identityTexts(node).includes(machine));
      if (heir === undefined) this.log('info', 'action.forgotten', { machine });
      else if (!this.state.ordered.has(identityText(heir))) this.recordIfPossible({ node: identityText(heir), ordered }, heir.name);
      this.recordIfPossible({ node: machine, ordered: nothingOrdered }, machine);
    }
  }

  /** Returns the action of a boot of this node, and does not use it up; undefined if the node's profile decides. */
  current(node: string, now: number): BootAction | undefined {
    return actionNow(this.of(this.machineOf(node)), now);
  }

  /** Returns the actions of each machine, by `identityText`. */
  all(): ReadonlyMap<string, OrderedActions> {
    return this.state.ordered;
  }

  /** Returns the `identityText` of the machine that has this name now. */
  private machineOf(name: string): string {
    return identityText(this.live.published.byName.get(name) ?? {});
  }

  private of(machine: string): OrderedActions {
    return this.state.ordered.get(machine) ?? nothingOrdered;
  }

  /** Takes a command, and waits until it is on disk. Ignores a command that was taken before. */
  async take(command: ActionCommand, now: number): Promise<void> {
    if (!this.state.taken.has(command.id)) this.record({ at: now, command });
    await this.stable();
    if (this.journal.size > compactSize) this.compact();
  }

  /**
   * Returns the action for a node that fetches its menu, and uses up an action for one boot. The disk has that before this returns. If the disk cannot be written,
   * the node gets the action that it would have otherwise: to carry out the action twice would be worse.
   */
  async menu(node: string, now: number): Promise<BootAction | undefined> {
    const machine = this.machineOf(node);
    const before = this.of(machine);
    const after = afterEvent(before, { kind: 'menu' }, now);
    if (after.attempt === undefined && before.attempt === undefined) return actionNow(after, now);
    const repeated = before.attempt !== undefined && after.attempt !== undefined && now - before.attempt.seen < seenInterval && after.once === before.once;
    try {
      if (!repeated) this.record({ at: now, node: machine, event: 'menu' });
      await this.stable();
    } catch (error) {
      this.log('error', 'action.unkept', { node, error: sentence(error) });
      return after.standing;
    }
    return actionNow(after, now);
  }

  /** Notes that a boot has begun, or that the booted system has reported. A full disk is logged, and must not keep the machine from booting. */
  note(node: string, event: 'began' | 'running', now: number): void {
    const machine = this.machineOf(node);
    const before = this.of(machine);
    if (afterEvent(before, { kind: event }, now) !== before) this.recordIfPossible({ at: now, node: machine, event }, node);
  }

  /** Returns the action that is ordered for every boot of this node; undefined if its profile decides. */
  standing(node: string): BootAction | undefined {
    return this.of(this.machineOf(node)).standing;
  }

  /** Makes a one-shot action pending again if the system ran before its menu was fetched: no loader has fetched it. */
  restoreIfNotBooted(node: string, uptimeSeconds: number, now: number): void {
    const machine = this.machineOf(node);
    const { attempt, ...rest } = this.of(machine);
    if (attempt === undefined || now < attempt.seen || uptimeSeconds * 1000 < now - attempt.seen + uptimeMarginMs) return;
    this.recordIfPossible({ node: machine, ordered: { once: attempt.action, ...rest } }, node);
  }

  private recordIfPossible(entry: Entry, node: string): void {
    try {
      this.record(entry);
    } catch (error) {
      this.log('error', 'action.unkept', { node, error: sentence(error) });
    }
  }

  private record(entry: Entry): void {
    this.journal.append(entry);
    replay(this.state, entry);
  }

  private stable(): Promise<void> {
    if (this.journal.isLost) this.compact();
    return this.journal.stable();
  }

  private compact(): void {
    const machines = [...this.state.ordered].map(([node, ordered]) => ({ node, ordered }));
    this.journal.compact([{ taken: [...this.state.taken] }, ...machines]);
  }

  async close(): Promise<void> {
    this.compact();
    await this.journal.close();
  }
}

/** Reads a command from the body of a request. Throws `FarmError` `action.invalid`. */
export function parseActionCommand(body: Buffer | undefined): ActionCommand {
  try {
    return commandSchema.parse(JSON.parse((body ?? Buffer.alloc(0)).toString()));
  } catch (error) {
    throw new FarmError('action.invalid', `this is no boot action: ${sentence(error)}`, undefined, error);
  }
}

/** Writes a command to the journal while no server runs, and waits until it is on disk. */
export async function appendCommand(farmDirectory: string, command: ActionCommand, now: number): Promise<void> {
  mkdirSync(stateDirectory(farmDirectory), { recursive: true });
  const journal = Journal.open<Entry>(journalPath(farmDirectory), () => {});
  journal.append({ at: now, command });
  await journal.close();
}

/** Returns the actions of each machine, by `identityText`, and leaves the journal as it is. */
export function readActions(farmDirectory: string): ReadonlyMap<string, OrderedActions> {
  const state = emptyState();
  const path = journalPath(farmDirectory);
  for (const line of readJournal<unknown>(path)) replay(state, checkedEntry(entrySchema, path, line));
  return state.ordered;
}

function emptyState(): State {
  return { ordered: new Map(), taken: new Set() };
}

function journalPath(farmDirectory: string): string {
  return join(stateDirectory(farmDirectory), 'actions');
}

function replay(state: State, entry: Entry): void {
  if ('taken' in entry) for (const id of entry.taken) remember(state, id);
  else if ('ordered' in entry) put(state, entry.node, entry.ordered);
  else if ('event' in entry) apply(state, entry.node, { kind: entry.event }, entry.at);
  else if (!state.taken.has(entry.command.id)) {
    const { id, nodes, action, once } = entry.command;
    remember(state, id);
    for (const node of nodes) apply(state, node, { kind: 'order', order: { action, once } }, entry.at);
  }
}

function apply(state: State, node: string, event: ActionEvent, at: number): void {
  put(state, node, afterEvent(state.ordered.get(node) ?? nothingOrdered, event, at));
}

function put({ ordered }: State, node: string, actions: OrderedActions): void {
  if (Object.keys(actions).length === 0) ordered.delete(node);
  else ordered.set(node, actions);
}

function remember({ taken }: State, id: string): void {
  taken.add(id);
  const [oldest] = taken;
  if (taken.size > takenMax && oldest !== undefined) taken.delete(oldest);
}
