// Sums up the boot of a whole room, for `farm status` and the web UI. Pure.

import { type BootStage, bootStages } from './observed.ts';
import type { FarmStatus } from './status.ts';
import type { NodeStatus, RoomProgress } from './status-response.ts';

/** After this much silence, a machine is assumed to have left its boot loader. */
const loaderTimeoutMs = 300_000;

/** True if no kernel has followed the boot loader; usually the machine has booted from its disk, or is off. */
export function isAway({ stage, lastSeen = 0, waiting }: NodeStatus, now: number): boolean {
  const isInLoader = stage === 'dhcp' || stage === 'loader' || stage === 'menu';
  return isInLoader && waiting !== true && now - lastSeen > loaderTimeoutMs;
}

const bootingStages = bootStages.slice(bootStages.indexOf('dhcp'), bootStages.indexOf('up'));

export function isBooting(node: NodeStatus, now: number): boolean {
  return bootingStages.some((stage) => stage === node.stage) && !isAway(node, now);
}

/** Marks the nodes whose addresses are in `waiting`, and adds the totals. */
export function withProgress(status: FarmStatus, waiting: ReadonlySet<string>, now: number): FarmStatus {
  const nodes = status.nodes.map((node) => (waiting.has(node.address) ? { ...node, waiting: true } : node));
  const count = (stage: BootStage) => nodes.filter((node) => node.stage === stage && !isAway(node, now)).length;
  const progress: RoomProgress = {
    up: count('up'),
    booting: bootingStages.map((stage) => ({ stage, count: count(stage) })).filter((each) => each.count > 0),
    waiting: nodes.filter((node) => node.waiting === true).length,
  };
  return { ...status, nodes, progress };
}
