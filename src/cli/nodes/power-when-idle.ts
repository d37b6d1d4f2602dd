// `farm power --when-idle` and `--if-idle`: restarts or shuts down nodes without interrupting anybody.
import { setTimeout as delay } from 'node:timers/promises';
import { FarmError } from '../../base/errors.ts';
import { inParallel } from '../../base/in-parallel.ts';
import type { AgentPowerRequest } from '../../cluster/messages/server/power.ts';
import { readKey } from '../../config/edit/key-file.ts';
import type { Farm, Node } from '../../config/farm.ts';
import { powerIfIdle } from '../../nodes/jobs/power-if-idle.ts';
import { isReporting } from '../../nodes/machines/status.ts';
import type { NodeStatus } from '../../nodes/machines/status-response.ts';
import { describeUses, usesOf } from '../../nodes/machines/use.ts';
import { failedOutcome, type PowerOutcome } from '../../power/command.ts';
import { agentToldOutcome, notReportingOutcome, type PowerResult } from '../../power/power.ts';
import { fetchStatus } from '../farm-status.ts';

const pollMs = 2000;
const maxConcurrentNodes = 32;
/** A restarted server takes nodes for silent until their next report, and a switch may be restarting too. */
const maxSilentRounds = 60;

type Program = AgentPowerRequest['program'];

/** The `uses` are present if waiting may help. */
interface Attempt {
  readonly outcome: PowerOutcome;
  readonly uses?: readonly string[];
  /** The number of attempts in a row that have found the node silent. */
  readonly silentRounds?: number;
}

/** With `waits`, tries the nodes that are in use again until they are idle, and says on standard error why it waits. */
export async function powerIdleNodes(
  farm: Farm,
  nodes: readonly Node[],
  program: Program,
  waits: boolean,
): Promise<readonly PowerResult[]> {
  const attempts = new Map<Node, Attempt>();
  const key = readKey(farm.directory);
  for (let left = nodes; ; await delay(pollMs)) {
    const { nodes: statuses, trust = farm.trust, serving } = await fetchStatus(farm.directory);
    if (!serving && attempts.size === 0)
      throw new FarmError('power.unserved', 'only a running server knows which nodes are idle', 'start it: farm serve');
    if (!serving) continue;
    await inParallel(left, maxConcurrentNodes, async (node) => {
      const status = statuses.find(({ name }) => name === node.name);
      const last = attempts.get(node);
      const attempt = await tryNode(node, status, { key, trust }, program, last);
      attempts.set(node, attempt);
      if (waits && attempt.uses !== undefined && attempt.uses.join() !== last?.uses?.join())
        process.stderr.write(`${node.name}: waiting, because ${describeUses(attempt.uses)}\n`);
    });
    left = left.filter((node) => attempts.get(node)?.uses !== undefined);
    if (!waits || left.length === 0) break;
  }
  return nodes.flatMap((node) => {
    const outcome = attempts.get(node)?.outcome;
    return outcome === undefined ? [] : [{ node: node.name, by: 'agent', outcome }];
  });
}

async function tryNode(
  node: Node,
  status: NodeStatus | undefined,
  farm: Parameters<typeof powerIfIdle>[2],
  program: Program,
  last: Attempt | undefined,
): Promise<Attempt> {
  const hasWaited = last !== undefined;
  const silentRounds = (last?.silentRounds ?? 0) + 1;
  if (hasWaited && status?.stage === 'silent' && silentRounds <= maxSilentRounds)
    return { outcome: notReportingOutcome(node.name), uses: usesOf(status), silentRounds };
  if (!isReporting(status)) {
    const isDone = hasWaited && status?.stage === 'leaving';
    return { outcome: isDone ? { kind: 'told', detail: 'its user has shut it down' } : notReportingOutcome(node.name) };
  }
  try {
    const uses = await powerIfIdle(node, status, farm, program);
    if (uses.length === 0) return { outcome: agentToldOutcome(program) };
    const order = program === 'reboot' ? `restart ${node.name}` : `off ${node.name} --soft`;
    const outcome = {
      kind: 'failed',
      reason: `stays on, because ${describeUses(uses)}`,
      remedy: `to interrupt whoever uses it: farm power ${order}`,
    } as const;
    return { outcome, uses };
  } catch (error) {
    return { outcome: failedOutcome(error) };
  }
}
