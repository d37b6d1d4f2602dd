// Persists boot actions in the journal state/actions before they take effect.
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod';
import { errorMessage, FarmError } from '../../base/errors.ts';
import { Journal, readJournal } from '../../base/journal/journal.ts';
import type { Log } from '../../base/log.ts';
import type { BootAction } from '../../boot/plan.ts';
import {
  type ActionEvent,
  actionNow,
  applyActionEvent,
  bootActions,
  noRequestedActions,
  type RequestedActions,
  requestedActionsSchema,
} from '../../config/actions.ts';
import { stateDirectory } from '../../config/directory.ts';
import { identityText, identityTexts } from '../../config/farm.ts';
import type { FollowedFarm, Published } from '../../overlays/live.ts';
import { checkedEntry } from './journal-entry.ts';

/** A relay port has two ids of up to 255 bytes, in hex. */
const maxIdentityLength = 2048;

const commandSchema = z.strictObject({
  id: z.string().min(1).max(64),
  /** Uses `identityText`, not names: a machine that inherits a name must not be wiped by mistake. */
  nodes: z.array(z.string().min(1).max(maxIdentityLength)).min(1).max(100_000),
  action: z.enum(bootActions),
  once: z.boolean(),
});

/** One `farm boot` call. The id deduplicates delivery by journal and control socket. */
export type ActionCommand = Readonly<z.infer<typeof commandSchema>>;

/**
 * The lines of the journal. `at` is in milliseconds since the epoch, and `node` an `identityText`. Compaction writes
 * the last two forms.
 */
const entrySchema = z.union([
  z.object({ at: z.number(), command: commandSchema }),
  z.object({ at: z.number(), node: z.string(), event: z.enum(['menu', 'began', 'running']) }),
  z.object({ node: z.string(), ordered: requestedActionsSchema }),
  z.object({ taken: z.array(z.string()) }),
]);
type Entry = z.infer<typeof entrySchema>;

/** The size from which the journal is compacted: about one day of a thousand machines. */
const compactThresholdBytes = 1 << 20;

/** Duplicates occur only during server startup. */
const maxRememberedIds = 1000;

/** Limits journal writes when a failing loader refetches its menu every few seconds. */
const menuJournalIntervalMs = 60_000;

/**
 * A boot predates a menu fetch only if it started at least this much earlier. The margin allows for error in both
 * clocks.
 */
const uptimeMarginMs = 10_000;

interface State {
  /** The actions of each machine, by `identityText`. */
  readonly ordered: Map<string, RequestedActions>;
  /** Ids of recent commands, in arrival order. */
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
    this.journal = Journal.open<Entry>(path, (line: unknown) =>
      replay(this.state, checkedEntry(entrySchema, path, line)),
    );
    this.follow(live.published);
    live.onPublish((published) => this.follow(published));
  }

  /** Rekeys the actions of machines whose identifier changed; drops those of removed machines. */
  private follow({ farm }: Published): void {
    const machines = new Set(farm.nodes.map(identityText));
    for (const [machine, ordered] of [...this.state.ordered]) {
      if (machines.has(machine)) continue;
      const successor = farm.nodes.find((node) => identityTexts(node).includes(machine));
      if (successor === undefined) this.log('info', 'action.forgotten', { machine });
      else if (!this.state.ordered.has(identityText(successor)))
        this.recordIfPossible({ node: identityText(successor), ordered }, successor.name);
      this.recordIfPossible({ node: machine, ordered: noRequestedActions }, machine);
    }
  }

  /** Peeks at a node's boot action; undefined if its profile decides. */
  current(node: string, now: number): BootAction | undefined {
    return actionNow(this.of(this.machineOf(node)), now);
  }

  /** Returns the actions of each machine, by `identityText`. */
  all(): ReadonlyMap<string, RequestedActions> {
    return this.state.ordered;
  }

  /** Returns the `identityText` of the machine that has this name now. */
  private machineOf(name: string): string {
    return identityText(this.live.published.byName.get(name) ?? {});
  }

  private of(machine: string): RequestedActions {
    return this.state.ordered.get(machine) ?? noRequestedActions;
  }

  /** Persists a command, ignoring duplicates. */
  async take(command: ActionCommand, now: number): Promise<void> {
    if (!this.state.taken.has(command.id)) this.record({ at: now, command });
    await this.stable();
    if (this.journal.size > compactThresholdBytes) this.compact();
  }

  /**
   * Returns the action for a menu fetch, durably consuming a one-shot action. If the write fails, falls back to the
   * standing action rather than risk running it twice.
   */
  async menu(node: string, now: number): Promise<BootAction | undefined> {
    const machine = this.machineOf(node);
    const before = this.of(machine);
    const after = applyActionEvent(before, { kind: 'menu' }, now);
    if (after.attempt === undefined && before.attempt === undefined) return actionNow(after, now);
    const repeated =
      before.attempt !== undefined &&
      after.attempt !== undefined &&
      now - before.attempt.seen < menuJournalIntervalMs &&
      after.once === before.once;
    try {
      if (!repeated) this.record({ at: now, node: machine, event: 'menu' });
      await this.stable();
    } catch (error) {
      this.log('error', 'action.unkept', { node, error: errorMessage(error) });
      return after.standing;
    }
    return actionNow(after, now);
  }

  /**
   * Records that a boot has started or the booted system has reported. A full disk is only logged, so that it cannot
   * block booting.
   */
  note(node: string, event: 'began' | 'running', now: number): void {
    const machine = this.machineOf(node);
    const before = this.of(machine);
    if (applyActionEvent(before, { kind: event }, now) !== before)
      this.recordIfPossible({ at: now, node: machine, event }, node);
  }

  requested(node: string): RequestedActions {
    return this.of(this.machineOf(node));
  }

  /**
   * Re-arms a one-shot action if the system was already up when the menu was fetched, since the fetch cannot have come
   * from a boot loader.
   */
  restoreIfNotBooted(node: string, uptimeSeconds: number, now: number): void {
    const machine = this.machineOf(node);
    const { attempt, ...rest } = this.of(machine);
    if (attempt === undefined || now < attempt.seen || uptimeSeconds * 1000 < now - attempt.seen + uptimeMarginMs)
      return;
    this.recordIfPossible({ node: machine, ordered: { once: attempt.action, ...rest } }, node);
  }

  private recordIfPossible(entry: Entry, node: string): void {
    try {
      this.record(entry);
    } catch (error) {
      this.log('error', 'action.unkept', { node, error: errorMessage(error) });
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
    // biome-ignore lint/plugin/jsonParse: a schema validates it
    return commandSchema.parse(JSON.parse((body ?? Buffer.alloc(0)).toString()));
  } catch (error) {
    throw new FarmError('action.invalid', `this is not a boot action: ${errorMessage(error)}`, undefined, error);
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
export function readActions(farmDirectory: string): ReadonlyMap<string, RequestedActions> {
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
  put(state, node, applyActionEvent(state.ordered.get(node) ?? noRequestedActions, event, at));
}

function put({ ordered }: State, node: string, actions: RequestedActions): void {
  if (Object.keys(actions).length === 0) ordered.delete(node);
  else ordered.set(node, actions);
}

function remember({ taken }: State, id: string): void {
  taken.add(id);
  const [oldest] = taken;
  if (taken.size > maxRememberedIds && oldest !== undefined) taken.delete(oldest);
}
