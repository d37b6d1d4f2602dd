// Finds nodes that need attention, for `farm status`, doctor and the web UI. Pure.

import { shellWord } from '../../base/shell.ts';
import { slowLinkWarning } from '../../cluster/messages/server/report.ts';
import { foldNames } from '../../config/host-range.ts';
import type { FarmStatus, StatusProblem } from '../../nodes/machines/status.ts';
import { isBooting } from '../../nodes/machines/status-progress.ts';
import {
  disruptionCheck,
  lacksImage,
  type NodeStatus,
  unknownClientCheck,
} from '../../nodes/machines/status-response.ts';
import type { OverlayProblem } from '../../overlays/farm-overlay.ts';
import type { Finding } from '../finding.ts';

export interface NodeFinding extends Finding {
  readonly nodes: readonly string[];
}

type NodeProblem = Pick<Finding, 'message' | 'hint'>;

/** A boot is stuck after this long without progress since loading the kernel. */
const stuckMinutes = 10;

/** Groups nodes with the same problem into one finding. */
export function nodeFindings(nodes: readonly NodeStatus[], now: number): readonly NodeFinding[] {
  const alike = new Map<string, NodeProblem & { readonly nodes: string[] }>();
  for (const node of nodes) {
    const problem = problemOf(node, now);
    if (problem === undefined) continue;
    const group = alike.getOrInsertComputed(`${problem.message}\n${problem.hint}`, () => ({ ...problem, nodes: [] }));
    group.nodes.push(node.name);
  }
  return [...alike.values()].map((group) => ({
    ...group,
    check: 'nodes',
    state: 'warn',
    message: `${foldNames(group.nodes)}: ${group.message}`,
  }));
}

/** Returns true if the node has begun a boot that will not finish by itself. */
export function isStuck(node: NodeStatus, now: number): boolean {
  if (!isBooting(node, now)) return false;
  return problemOf(node, now) !== undefined || (node.stage === 'dhcp' && lacksImage(node));
}

/** The problems that only a running server can find. Doctor checks for the others itself. */
const serverChecks = [disruptionCheck, unknownClientCheck, 'locks', 'quota', 'disks'];

export function disruptionFindings({ problems = [] }: FarmStatus): readonly Finding[] {
  return problems.filter(({ check }) => serverChecks.includes(check)).map(problemFinding);
}

export function problemFinding({ check, reason, hint, nodes }: StatusProblem): Finding {
  return { check, state: 'warn', message: reason, hint, ...(nodes && { nodes }) };
}

function problemOf(
  { stage, detail = '', since = 0, waiting, agent, problem }: NodeStatus,
  now: number,
): NodeProblem | undefined {
  if (problem !== undefined) return { message: problem.reason, hint: problem.hint };
  if (stage === 'silent')
    return {
      message: 'the node has stopped reporting, although it was not shut down',
      hint: 'look at the network cable and the power; a frozen PC needs its reset button',
    };
  if (stage === 'failed')
    return { message: `the boot has failed: ${detail}`, hint: "look at the PC's screen, which shows the details" };
  if ((stage === 'kernel' || stage === 'root') && waiting !== true && now - since > stuckMinutes * 60_000) {
    const likely =
      stage === 'kernel'
        ? 'the image may lack the driver or the firmware for its network card'
        : detail.startsWith('mounted')
          ? 'it may have lost its power or its cable, or a firewall may be blocking the NFS port'
          : 'it may have lost its power or its cable, or be very slow';
    return {
      message: `the boot has been stuck at stage ${stage} for more than ${stuckMinutes} minutes`,
      hint: `look at the screen of the PC: ${likely}`,
    };
  }
  if (stage !== 'up' || agent === undefined) return undefined;
  const [unit, ...more] = agent.failedUnits ?? [];
  if (unit !== undefined)
    return {
      message: `these services have failed: ${[unit, ...more].join(', ')}`,
      hint: `to see why, run on the node: systemctl status ${shellWord(unit)}`,
    };
  const slow = slowLinkWarning(agent);
  if (slow !== undefined)
    return {
      message: slow,
      hint: 'if the network card and the switch support gigabit, try another cable or another port',
    };
  if (!agent.lacksCriu) return undefined;
  return {
    message: 'criu does not run there, so processes migrate, but self-contained jobs and checkpoints are refused',
    hint: 'if you need those, build the image with criu: packages: [criu]',
  };
}

export function overlayFindings(errors: readonly OverlayProblem[]): readonly Finding[] {
  return errors.map(({ error, hint, kept }) => ({
    check: 'overlays',
    state: 'warn',
    message: `${error}; nodes get ${kept}`,
    hint,
  }));
}
