// Refuses an edit of farm.yaml that would take files from a running node, and warns if that is not certain.
import { FarmError, hasCode } from '../../base/errors.ts';
import { inParallel } from '../../base/in-parallel.ts';
import { probeTcp } from '../../base/network/tcp-probe.ts';
import type { Approve } from '../../config/edit/edit-config.ts';
import type { Node } from '../../config/farm.ts';
import { foldNames } from '../../config/host-range.ts';
import { type Disruption, disruptionFinder } from '../../nodes/machines/disruptions.ts';
import type { FarmStatus } from '../../nodes/machines/status.ts';
import type { NodeStatus } from '../../nodes/machines/status-response.ts';
import { fetchStatus } from '../farm-status.ts';
import { printWarnings } from '../print-warnings.ts';
import { isRunning } from '../running-nodes.ts';

export const forceOption = ['--force', 'proceed even if a running node loses its root or a shared path'] as const;

interface Affected extends Disruption {
  readonly node: Node;
}

/** A refused connection is an answer too, and leaves no line in the node's log. */
const discardPort = 9;
const maxProbes = 500;
const bootedStages: readonly NodeStatus['stage'][] = ['root', 'agent', 'up'];

/** The returned function throws `node.running`, except with `force` and in a dry run. */
export function runningNodesGuard({ force = false, dryRun = false }: { force?: boolean; dryRun?: boolean }): Approve {
  return async ({ farm, previous }) => {
    const disruptionOf = disruptionFinder(farm, true);
    const affected = previous.nodes.flatMap((node) => {
      const disruption = disruptionOf(node);
      return disruption === undefined ? [] : [{ ...disruption, node }];
    });
    await refuseIfRunning(farm.directory, affected, force || dryRun);
  };
}

/** Throws `node.running` if a running node would lose files, and only warns with `force`. */
export async function refuseIfRunning(directory: string, affected: readonly Affected[], force: boolean): Promise<void> {
  if (affected.length === 0) return;
  const { running, doubtful } = await sortByState(affected, await statusIfKnown(directory));
  const harmed = running.filter(({ losesFiles }) => losesFiles);
  if (harmed.length > 0 && !force)
    throw new FarmError(
      'node.running',
      sentences(harmed, 'is running').join('\n'),
      'nothing was changed; switch it off first, or use --force and restart it',
    );
  printWarnings([
    ...sentences(running, 'is running').map((message) => ({ message, hint: 'restart it, or switch it off' })),
    ...sentences(doubtful, 'may be running').map((message) => ({
      message,
      hint: 'if it is on, restart it or switch it off',
    })),
  ]);
}

/** Returns the names of those nodes that are running or may be. */
export async function possiblyRunning(directory: string, nodes: readonly Node[]): Promise<ReadonlySet<string>> {
  if (nodes.length === 0) return new Set();
  const { running, doubtful } = await sortByState(
    nodes.map((node) => ({ node })),
    await statusIfKnown(directory),
  );
  return new Set([...running, ...doubtful].map(({ node }) => node.name));
}

/** A user who may edit farm.yaml may still be unable to ask the server. */
async function statusIfKnown(directory: string): Promise<FarmStatus | undefined> {
  try {
    return await fetchStatus(directory);
  } catch (error) {
    if (hasCode(error, ['serve.denied', 'serve.silent', 'serve.answer', 'EACCES'])) return undefined;
    throw error;
  }
}

/**
 * The status lags behind a power cut, and is old if no server runs. So a node counts as running only if it answers
 * and no server has found it silent, and as off only if neither it nor a server says otherwise.
 */
async function sortByState<Entry extends { readonly node: Node }>(
  affected: readonly Entry[],
  status: FarmStatus | undefined,
): Promise<{ readonly running: readonly Entry[]; readonly doubtful: readonly Entry[] }> {
  if (status === undefined) return { running: [], doubtful: affected };
  const byName = new Map(status.nodes.map((node) => [node.name, node]));
  const states = await inParallel(affected, maxProbes, async ({ node }) => {
    const seen = byName.get(node.name);
    if (seen === undefined) return 'off';
    const isBooted = bootedStages.includes(seen.stage);
    const answers = (isBooted || seen.stage === 'silent') && (await isOnNetwork(node));
    if (answers && (isBooted || !status.serving)) return 'running';
    return answers || (status.serving && isRunning(seen, Date.now())) ? 'doubtful' : 'off';
  });
  return {
    running: affected.filter((_, index) => states[index] === 'running'),
    doubtful: affected.filter((_, index) => states[index] === 'doubtful'),
  };
}

async function isOnNetwork({ address, network }: Node): Promise<boolean> {
  // The probe does not keep the process alive.
  const keepAlive = setInterval(() => {}, 1000);
  const reachability = await probeTcp(address, discardPort, network.server);
  clearInterval(keepAlive);
  return reachability === 'answered';
}

/** Returns a sentence for each kind of disruption. */
function sentences(affected: readonly Affected[], state: string): readonly string[] {
  const names = new Map<string, string[]>();
  for (const { node, cause, effect } of affected) {
    const text = `${state}, and ${effect} when ${cause}`;
    const alike = names.getOrInsert(text, []);
    alike.push(node.name);
  }
  return [...names].map(([text, alike]) => `${foldNames(alike)} ${text}`);
}
