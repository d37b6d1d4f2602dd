// Decides what a roll-out does next. Pure.
//
// The server calls `advance` every second with what it knows. It stores the resulting record, and only then acts, so a
// server that is killed at any moment continues from the record. Each call has four parts:
//
// 1. End the roll-out if somebody has changed the image behind its back.
// 2. Judge the nodes that are restarting (verdict.ts), and stop at the first failure.
// 3. Choose the nodes that Slurm drains, and those that restart (batches.ts).
// 4. Make the version current, and finish, once no node is left that runs, or may run.
import type { ImageVersion } from '../../image-store/images.ts';
import type { Assignment } from '../../nodes/images/next-boot.ts';
import { followRenames, type Identities } from '../../nodes/machines/renames.ts';
import { chooseNodes, openDoubts, placeOf } from './batches.ts';
import { type Failure, type NodeView, type Rollout, type Situation, type Turn, turnOf } from './rollout.ts';
import { fallbackFailure, judge, missMs, type Verdict } from './verdict.ts';

/** After this time, a minority of nodes that is always in use no longer keeps security updates from the others. */
export const holdBackMs = 24 * 3_600_000;

const maxRejected = 10;
const maxBlamedUnits = 100;
const maxDoubts = 100;

export interface Decision {
  readonly rollout: Rollout;
  /** The nodes to restart if they are still idle. */
  readonly restart: readonly string[];
  /** True if the version has earned its place as the image's current one. */
  readonly makeCurrent: boolean;
}

export interface StartOptions {
  readonly version: ImageVersion;
  readonly current: ImageVersion;
  readonly excluded: readonly string[];
  readonly now: number;
}

/** Returns a new roll-out, which replaces the `previous` one of its image. */
export function begin({ version, current, excluded, now }: StartOptions, previous?: Rollout): Rollout {
  // Rolling out the current version takes every node back to it.
  const kept = previous === undefined || version === current ? [] : provenVersions(previous, current);
  const startedAt = Math.max(now, (previous?.startedAt ?? 0) + 1);
  const rejected = rejectedVersions(previous).filter((each) => each !== version);
  const blamedUnits = previous?.blamedUnits ?? [];
  return {
    version,
    base: current,
    state: 'running',
    startedAt,
    openPlaces: 0,
    turns: [],
    excluded,
    kept,
    rejected,
    blamedUnits,
    doubts: previous === undefined ? [] : doubtsAfter(previous),
    baselines: previous === undefined ? [] : baselinesAfter(previous).filter((each) => each.version !== current),
    leftOut: [],
    identities: previous?.identities ?? {},
  };
}

/** Returns the failures that a roll-out leaves to the next ones: its own, and those that it has not cleared. */
function doubtsAfter(rollout: Rollout): Rollout['doubts'] {
  const { version, turns, doubts } = rollout;
  const failed = turns.flatMap(({ node, step }) => (step === 'failed' ? { node, version } : []));
  const isDecided = (node: string): boolean => ['passed', 'failed'].includes(turnOf(rollout, node)?.step ?? '');
  return [...failed, ...doubts.filter((doubt) => doubt.version !== version || !isDecided(doubt.node))].slice(
    0,
    maxDoubts,
  );
}

/** Returns a baseline for each node. One that has not been asked to restart may still run the version of an older one. */
function baselinesAfter({ version, turns, baselines }: Rollout): Rollout['baselines'] {
  const byNode = new Map(baselines.map((baseline) => [baseline.node, baseline]));
  for (const { node, step, knownFailures } of turns)
    if (!byNode.has(node) || (step !== 'waiting' && step !== 'draining'))
      byNode.set(node, { node, version, knownFailures });
  return [...byNode.values()];
}

/** Returns the roll-out with the names that its nodes have in farm.yaml now. */
export function withNames(rollout: Rollout, present: Identities): Rollout {
  const newName = followRenames(rollout.identities, present);
  const renamed = <Item extends { readonly node: string }>(items: readonly Item[]): readonly Item[] =>
    items.flatMap((item) => {
      const node = newName(item.node);
      return node === undefined ? [] : { ...item, node };
    });
  const { failure } = rollout;
  const [newFailure] = renamed(failure === undefined ? [] : [failure]);
  const absent = Object.entries(rollout.identities).filter(([name]) => newName(name) === name);
  return {
    ...rollout,
    turns: renamed(rollout.turns),
    excluded: rollout.excluded.flatMap((name) => newName(name) ?? []),
    kept: renamed(rollout.kept),
    doubts: renamed(rollout.doubts),
    baselines: renamed(rollout.baselines),
    leftOut: renamed(rollout.leftOut),
    identities: { ...Object.fromEntries(absent), ...present },
    ...(failure &&
      newFailure && {
        failure: { ...newFailure, message: newFailure.node + failure.message.slice(failure.node.length) },
      }),
  };
}

/** Returns the versions whose roll-outs stopped or were cancelled. Only a person starts such a one again. */
export function rejectedVersions(latest: Rollout | undefined): readonly ImageVersion[] {
  if (latest === undefined) return [];
  const { state, version, rejected } = latest;
  return state === 'stopped' || state === 'cancelled' ? [version, ...rejected].slice(0, maxRejected) : rejected;
}

/** Returns the versions that nodes keep although they are not current, so that no reboot takes an update back. */
function provenVersions(rollout: Rollout, current: ImageVersion): Rollout['kept'] {
  if (!isInForce(rollout, current)) return [];
  const { state, turns, version, kept } = rollout;
  const passed = state === 'running' ? turns.filter(({ step }) => step === 'passed') : [];
  const others = kept.filter(({ node }) => !passed.some((turn) => turn.node === node));
  return [...others, ...passed.map(({ node }) => ({ node, version }))];
}

/** Returns true while a running or stopped roll-out matters. It ceases to when another version becomes current. */
export function isInForce({ state, base }: Rollout, current: ImageVersion | undefined): boolean {
  return (state === 'running' || state === 'stopped') && current === base;
}

/** Returns the version that a node boots instead of the `current` one, if any. */
export function assignedVersion(rollout: Rollout, node: string, current: ImageVersion): ImageVersion | undefined {
  if (!isInForce(rollout, current)) return undefined;
  const step = turnOf(rollout, node)?.step;
  if (rollout.state === 'running' && (step === 'restarting' || step === 'passed')) return rollout.version;
  return rollout.kept.find((each) => each.node === node)?.version;
}

/** Returns the version of a roll-out in force that the node would not get if it booted now, and why not. */
export function upcomingVersion(rollout: Rollout, node: string, current: ImageVersion): Assignment | undefined {
  const { version, state, excluded, failure } = rollout;
  if (!isInForce(rollout, current) || [current, assignedVersion(rollout, node, current)].includes(version))
    return undefined;
  if (state === 'stopped') return { version, reason: `has failed on ${failure?.node}, which has stopped its roll-out` };
  const why = excluded.includes(node) ? 'it is excluded' : 'its turn has not come';
  return { version, reason: `is being rolled out, but ${why}` };
}

/**
 * Returns true if nothing else may use or switch the node of this turn. The node on which a roll-out has stopped takes no
 * jobs for as long as it is `running` the bad version.
 */
export function isReserved({ state, version }: Rollout, { step }: Turn, running: ImageVersion | undefined): boolean {
  if (state === 'running') return step === 'draining' || step === 'restarting';
  return state === 'stopped' && step === 'failed' && running === version;
}

export function cancel(rollout: Rollout, cancelReason: string): Rollout {
  return { ...rollout, state: 'cancelled', cancelReason };
}

/** Takes back the turn of a node that is in use at the last moment, or whose system has answered with `refusal`. */
export function afterRefusal(rollout: Rollout, node: string, refusal?: string): Rollout {
  const turn = turnOf(rollout, node);
  if (rollout.state !== 'running' || turn?.step !== 'restarting') return rollout;
  const waiting: Turn = { ...turn, step: 'waiting', ...(refusal !== undefined && { refusal }) };
  const turns = rollout.turns.map((each) => (each === turn ? waiting : each));
  return { ...rollout, turns, openPlaces: rollout.openPlaces + 1 };
}

export function advance(before: Rollout, situation: Situation): Decision {
  const only = (rollout: Rollout): Decision => ({ rollout, restart: [], makeCurrent: false });
  if (before.state !== 'running') return only(before);
  const judged = judgeNodes(followImage(before, situation), situation);
  if (judged.state !== 'running') return only(judged);

  const { rollout, restart } = chooseNodes(judged, situation);
  const places = situation.nodes.map((node) => placeOf(rollout, node));
  const count = (...kinds: readonly string[]): number => places.filter(({ kind }) => kinds.includes(kind)).length;
  const waiting = count('due', 'awaited');
  const isQuiet = rollout.turns.every(({ step }) => step !== 'restarting');
  if (rollout.version === situation.current)
    return isQuiet && waiting === 0 ? only(finish(rollout, situation)) : { rollout, restart, makeCurrent: false };

  const passed = count('passed');
  const hasWaitedEnough = passed > waiting && situation.ageMs >= holdBackMs;
  const isProven = passed > 0 && openDoubts(rollout, situation.nodes).length === 0;
  return { rollout, restart, makeCurrent: isQuiet && isProven && (waiting === 0 || hasWaitedEnough) };
}

function finish(rollout: Rollout, { nodes }: Situation): Rollout {
  const leftOut = nodes.flatMap((view) => {
    const place = placeOf(rollout, view);
    if (place.kind === 'off') return { node: view.name };
    return place.kind === 'skipped' ? { node: view.name, reason: place.reason } : [];
  });
  return { ...rollout, state: 'done', leftOut };
}

/** A plain `farm image build`, `use` or `rollback` keeps its meaning, and so overrules the roll-out. */
function followImage(rollout: Rollout, { current, isStored }: Situation): Rollout {
  if (!isStored || current === undefined) return cancel(rollout, 'the version was removed');
  if (current === rollout.base) return rollout;
  if (current === rollout.version) return { ...rollout, base: current, kept: [] };
  return cancel(rollout, `${current} was made current`);
}

function judgeNodes(rollout: Rollout, situation: Situation): Rollout {
  if (rollout.state !== 'running') return rollout;
  const views = new Map(situation.nodes.map((node) => [node.name, node]));
  const verdicts = rollout.turns.map((turn): Verdict => {
    const view = views.get(turn.node);
    if (view === undefined) return { turn: whileAbsent(turn, situation), failure: undefined };
    return turn.step === 'restarting' ? judge(turn, view, rollout.version, situation) : { turn, failure: undefined };
  });
  const turns = verdicts.map(({ turn }) => turn);
  const failure = verdicts.find((verdict) => verdict.failure)?.failure ?? unaskedFallback(rollout, situation.nodes);
  if (failure === undefined) return { ...rollout, turns };
  const blamed = new Set([...verdicts.flatMap(({ units = [] }) => units), ...rollout.blamedUnits]);
  return { ...rollout, turns, state: 'stopped', failure, blamedUnits: [...blamed].slice(0, maxBlamedUnits) };
}

/** A node that has left the farm or got another image keeps its turn, since that may be a typo, but soon frees its place. */
function whileAbsent(turn: Turn, { now, servingSince }: Situation): Turn {
  const isOverdue = turn.step === 'restarting' && now - Math.max(turn.since, servingSince) > missMs;
  return isOverdue || turn.step === 'draining' ? { ...turn, step: 'waiting' } : turn;
}

/** A version that is current also reaches nodes that merely boot, and their failures count too. */
function unaskedFallback({ version, base, excluded }: Rollout, nodes: readonly NodeView[]): Failure | undefined {
  if (version !== base) return undefined;
  return nodes.flatMap((node) => (excluded.includes(node.name) ? [] : (fallbackFailure(node) ?? [])))[0];
}
