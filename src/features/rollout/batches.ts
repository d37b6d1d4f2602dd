// Chooses the nodes that restart next, and those that Slurm must drain first. Pure.
//
// A batch has one place more than nodes have passed, which gives 1, 2, 4, 8 and so on. The next batch begins when no
// node is restarting any more.
import { doubtedNodes, type NodeView, type Rollout, type Situation, type Turn, turnOf } from './rollout.ts';
import { settleSeconds } from './verdict.ts';

/** A larger batch would only wait in the server's download queue, and take more of the farm out of use. */
export const maxBatchSize = 32;

/** A node is given up after this many requests that did not bring it to the version. */
export const maxMisses = 2;

/** Says where a node stands in a roll-out. A node is `due` if it can be restarted, and `awaited` if it cannot yet. */
export type Place =
  | { readonly kind: 'due' | 'off' | 'restarting' | 'passed' | 'failed' }
  | { readonly kind: 'awaited' | 'skipped'; readonly reason: string };

export function placeOf(rollout: Rollout, view: NodeView): Place {
  const { step } = turnOf(rollout, view.name) ?? {};
  if (step === 'restarting' || step === 'passed' || step === 'failed') return { kind: step };
  if (rollout.excluded.includes(view.name)) return { kind: 'skipped', reason: 'it is excluded' };
  if (!doubtedNodes(rollout).includes(view.name))
    return placeOnVersion(rollout, view) ?? placeBeforeTurn(rollout, view);
  const place = placeBeforeTurn(rollout, view);
  if (place.kind === 'due') return place;
  const reason = 'reason' in place ? place.reason : 'it is off';
  return { kind: 'awaited', reason: `it has failed with this version and must try it again, but ${reason}` };
}

/** Places a node that has got the version without a turn. Returns undefined if the node needs one. */
function placeOnVersion({ version, base }: Rollout, view: NodeView): Place | undefined {
  if (view.running !== version || (view.presence !== 'up' && view.presence !== 'stuck')) return undefined;
  // Without a boot to compare with, only a node that has no failed unit speaks for the version.
  const isSound = view.presence === 'up' && view.failedUnits.length === 0 && view.trial?.state !== 'pending';
  if (version === base)
    return isSound ? { kind: 'passed' } : { kind: 'skipped', reason: 'it runs this version already' };
  if (view.uptime < settleSeconds) return { kind: 'awaited', reason: 'it has only just booted' };
  return isSound ? { kind: 'passed' } : undefined;
}

function placeBeforeTurn(rollout: Rollout, { name, presence, exemption, hindrance }: NodeView): Place {
  if (exemption !== undefined) return { kind: 'skipped', reason: exemption };
  const { refusal, misses = 0 } = turnOf(rollout, name) ?? {};
  if (refusal !== undefined) return { kind: 'skipped', reason: refusal };
  if (misses >= maxMisses)
    return { kind: 'skipped', reason: `it did not run this version after ${maxMisses} requests to restart` };
  if (presence === 'off') return { kind: 'off' };
  if (presence === 'leaving') return { kind: 'awaited', reason: 'it has only just stopped, and may come back' };
  if (presence === 'coming') return { kind: 'awaited', reason: 'it is not up yet' };
  if (presence === 'unknown') return { kind: 'awaited', reason: 'it does not report, and has not shut down' };
  return hindrance === undefined ? { kind: 'due' } : { kind: 'awaited', reason: hindrance };
}

/** Returns the nodes that have failed with the version, and have not passed since. */
export function openDoubts(rollout: Rollout, nodes: readonly NodeView[]): readonly string[] {
  return doubtedNodes(rollout).filter(
    (node) => turnOf(rollout, node)?.step !== 'passed' && nodes.some(({ name }) => name === node),
  );
}

export function chooseNodes(rollout: Rollout, { nodes, now }: Situation): { rollout: Rollout; restart: string[] } {
  const turns = new Map(rollout.turns.map((turn) => [turn.node, turn]));
  const stepOf = ({ name }: NodeView): Turn['step'] | undefined => turns.get(name)?.step;
  const enter = (node: NodeView, step: Turn['step']): void => {
    const misses = turns.get(node.name)?.misses ?? 0;
    const knownFailures = knownFailuresOf(rollout, node);
    const asked = node.running === rollout.version && { askedAtUptime: node.uptime };
    turns.set(node.name, { node: node.name, step, since: now, misses, knownFailures, failedTrials: 0, ...asked });
  };
  const size = Math.min(nodes.filter((node) => stepOf(node) === 'passed').length + 1, maxBatchSize);
  const doubted = openDoubts(rollout, nodes);
  const due = inOrderOfTrying(rollout, nodes).filter(({ name }) => doubted.length === 0 || doubted.includes(name));

  for (const node of nodes.filter((each) => stepOf(each) === 'draining')) {
    const staysDrained = node.presence === 'coming' || (due.includes(node) && isWorthDraining(node));
    if (!staysDrained) enter(node, 'waiting');
  }

  const places = rollout.turns.some(({ step }) => step === 'restarting') ? rollout.openPlaces : size;
  const idle = due.filter(({ uses }) => uses.length === 0);
  const isReady = (node: NodeView): boolean =>
    node.queue === undefined || (node.queue === 'drained' && stepOf(node) === 'draining');
  const restart = idle.filter(isReady).slice(0, places);
  for (const node of restart) enter(node, 'restarting');

  // An idle node is drained just before its restart. Nodes with jobs are drained ahead, or they would never be idle.
  const draining = (among: readonly NodeView[]): number => among.filter((node) => stepOf(node) === 'draining').length;
  const isOpen = (node: NodeView): boolean => node.queue !== undefined && (stepOf(node) ?? 'waiting') === 'waiting';
  const openPlaces = places - restart.length;
  for (const node of idle.filter(isOpen).slice(0, Math.max(0, openPlaces - draining(idle)))) enter(node, 'draining');
  const withJobs = due.filter((node) => isOpen(node) && node.uses.includes('batch-job') && isWorthDraining(node));
  const isBatchFull = openPlaces === 0;
  for (const node of withJobs.slice(0, isBatchFull ? 0 : Math.max(0, size - draining(nodes)))) enter(node, 'draining');

  return { rollout: { ...rollout, turns: [...turns.values()], openPlaces }, restart: restart.map(({ name }) => name) };
}

/**
 * Returns the failed units that are not held against the version. A node may still run a version that has not become
 * current, and what has failed with that one must not excuse the same failure in the next try.
 */
function knownFailuresOf(rollout: Rollout, { name, running, failedUnits }: NodeView): readonly string[] {
  const { version, base, rejected, blamedUnits, baselines } = rollout;
  if (running === undefined || running === base) return failedUnits;
  const before =
    (running === version ? turnOf(rollout, name) : undefined) ??
    baselines.find((each) => each.node === name && each.version === running);
  if (before !== undefined) return before.knownFailures;
  // The node has booted that version while it was current, so no roll-out has seen it before.
  const runsRejected = version !== base && [version, ...rejected].includes(running);
  return runsRejected ? failedUnits.filter((unit) => !blamedUnits.includes(unit)) : failedUnits;
}

/** Draining a node that somebody else uses would only waste it. A node still counts as busy just after its last job. */
function isWorthDraining({ uses }: NodeView): boolean {
  return uses.includes('batch-job') ? !uses.includes('person') : uses.every((use) => use === 'busy');
}

/** Returns the nodes that are due. Profiles take turns, so that the early batches cover different kinds of machine. */
function inOrderOfTrying(rollout: Rollout, nodes: readonly NodeView[]): readonly NodeView[] {
  const placed = nodes.map((node) => ({ node, kind: placeOf(rollout, node).kind }));
  const seen = new Map<string, number>();
  const nextRank = ({ profile }: NodeView): number => {
    const rank = seen.get(profile) ?? 0;
    seen.set(profile, rank + 1);
    return rank;
  };
  for (const { node, kind } of placed) if (kind === 'passed' || kind === 'restarting') nextRank(node);
  return placed
    .filter(({ kind }) => kind === 'due')
    .map(({ node }) => ({ node, rank: nextRank(node), misses: turnOf(rollout, node.name)?.misses ?? 0 }))
    .sort((a, b) => a.misses - b.misses || a.rank - b.rank)
    .map(({ node }) => node);
}
