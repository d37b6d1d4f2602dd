// The texts about roll-outs. `farm status` loads this file, so it imports little.
import { foldNames } from '../../config/host-range.ts';
import type { FarmStatus } from '../../nodes/machines/status.ts';
import type { NodeProgress, Progress } from './progress.ts';

export interface Summary {
  readonly message: string;
  readonly hint?: string;
}

/** The name under which doctor and the web UI list roll-outs. */
export const check = 'roll-out';

export function summaryOf(progress: Progress): Summary {
  const { image, version, current, state, failure, cancelReason, nodes } = progress;
  const subject = `the roll-out of ${version}`;
  switch (state) {
    case 'running':
      return runningSummary(progress);
    case 'done': {
      const leftOut = foldNames(nodes.flatMap((node) => (node.state === 'passed' ? [] : node.name)));
      return { message: `${subject} is done`, ...(leftOut !== '' && { hint: `it has left out ${leftOut}` }) };
    }
    case 'cancelled':
      return { message: `${subject} was cancelled: ${cancelReason}` };
    case 'stopped': {
      const goOn = `if only that node is at fault, run: farm rollout start ${version} --exclude ${failure?.node}`;
      const hint =
        version === current
          ? `the version is current, so every node that boots gets it; to go back, run: farm image rollback ${image}`
          : `nodes boot ${current} again; correct the image and roll it out; ${goOn}; to dismiss this, run: farm rollout cancel ${image}`;
      return { message: `${subject} has stopped: ${failure?.message}`, hint };
    }
  }
}

function runningSummary({ version, nodes, obstacle }: Progress): Summary {
  const subject = `the roll-out of ${version}`;
  const count = (state: NodeProgress['state']): number => nodes.filter((node) => node.state === state).length;
  const all = count('passed') + count('restarting') + count('waiting');
  const use = `to make the version current at once, run: farm image use ${version}`;
  if (obstacle !== undefined) return { message: `${subject} cannot go on: ${obstacle}` };
  if (all === 0)
    return { message: `${subject} waits for a node that can try it`, hint: `switch on or restart a node; ${use}` };
  return { message: `${subject} is running: ${count('passed')} of ${all} running nodes have passed` };
}

/** Returns a line for each group of nodes that are alike, such as `n[2-3]: waiting (somebody is logged in)`. */
export function nodeLines(nodes: readonly NodeProgress[]): readonly string[] {
  const alike = new Map<string, string[]>();
  for (const node of nodes) {
    const text = nodeText(node);
    alike.getOrInsert(text, []).push(node.name);
  }
  return [...alike].map(([text, names]) => `${foldNames(names)}: ${text}`);
}

export function nodeText({ state, reason }: NodeProgress): string {
  return reason === undefined ? state : `${state} (${reason})`;
}

export function progressText(progress: Progress): string {
  const { message, hint } = summaryOf(progress);
  const details = [...nodeLines(progress.nodes), ...(hint === undefined ? [] : [hint])];
  return `${message}\n${details.map((line) => `  ${line}\n`).join('')}`;
}

/** The paragraph for `farm status`. */
export function rolloutsText({ rollouts = [] }: FarmStatus): string {
  return rollouts.map((progress) => `\n${progressText(progress).replace(/^the/, 'The')}`).join('');
}
