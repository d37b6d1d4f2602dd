// `farm doctor` checks for the batch queue: slurmctld, munge keys and clocks, unknown machines, drained nodes,
// accounts.

import { existsSync } from 'node:fs';
import { FarmError } from '../../base/errors.ts';
import { shellWord } from '../../base/shell.ts';
import type { Farm } from '../../config/farm.ts';
import { foldNames } from '../../config/host-range.ts';
import type { Finding } from '../../doctor/finding.ts';
import { closedChains } from '../../doctor/firewall/findings.ts';
import type { DoctorCheck } from '../../feature.ts';
import type { RootView } from '../../image/distros/root-view.ts';
import { effectiveConfiguration, hasPamModule, hasProgram } from '../../image/distros/traits.ts';
import { Images } from '../../image-store/images.ts';
import type { NodeStatus } from '../../nodes/machines/status-response.ts';
import { imagesOf } from '../../overlays/file-owners.ts';
import { accountClashes } from './accounts.ts';
import { renderedSettings } from './configuration.ts';
import { describeHardwareLoss, hardwareOfNode, readKnownHardware } from './known-hardware.ts';
import { isMountReason, isRoutineReason, type SlurmNode } from './node-states.ts';
import { batchPaths } from './paths.ts';
import { type Refusal, readBatchProblems, refusalTtlMs } from './problems.ts';
import { takesJobs } from './settings.ts';
import { isSlurmctldUp, slurmNodes } from './slurm.ts';
import { slurmImages } from './slurm-image.ts';

const check = 'batch';

/** Without SrunPortRange, srun listens on any free port. */
const suggestedSrunPorts = '60001-63000';

function warning(message: string, hint: string | undefined): Finding {
  return { check, state: 'warn', message, ...(hint === undefined ? {} : { hint }) };
}

export const doctor: DoctorCheck = async ({ farm, status, facts }) => [
  ...(await batchFindings(farm, status.nodes, Date.now(), facts.runningLab !== undefined)),
  ...batchFirewallFindings(farm, closedChains(farm, facts.firewall)),
];

/** Returns no finding for a farm without a queue. */
export async function batchFindings(
  farm: Farm,
  statuses: readonly NodeStatus[],
  now: number,
  isOutsideLab: boolean,
): Promise<readonly Finding[]> {
  if (farm.batch === undefined) return [];
  const clashes = accountClashes(farm).map((message) =>
    warning(message, 'Slurm runs jobs by uid, so give the user the same name and uid in farm.yaml as on the server'),
  );
  try {
    const ofQueue = isOutsideLab ? labFindings(farm) : await queueFindings(farm, statuses, now);
    return [...ofQueue, ...sshRuleFindings(farm), ...clashes];
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    return [warning(error.message, error.hint), ...clashes];
  }
}

/** Lists the ports that Slurm needs if the firewall `rules` drop packets by default. */
export function batchFirewallFindings(farm: Farm, rules: readonly string[] = []): readonly Finding[] {
  if (farm.batch === undefined || rules.length === 0) return [];
  const settings = renderedSettings(farm.directory);
  const ports = `${settings.get('SlurmctldPort') ?? 6817}/tcp ${settings.get('SrunPortRange') ?? suggestedSrunPorts}/tcp`;
  const setRange = settings.hasAny('SrunPortRange')
    ? ''
    : `, and add SrunPortRange=${suggestedSrunPorts} to batch/conf/slurm.conf`;
  return [warning('the firewall may block slurmctld and srun', `open these ports to the nodes: ${ports}${setRange}`)];
}

function sshRuleFindings(farm: Farm): readonly Finding[] {
  if (farm.batch?.sshNeedsJob !== true) return [];
  const images = new Images(farm.directory, []);
  return imagesOf(farm.nodes.filter(takesJobs)).flatMap((image) => {
    const root = images.root(images.current(image));
    return (root && sshRuleFinding(image, root)) ?? [];
  });
}

/** Without its PAM module, a node refuses all users. Without a PAM file for sshd, it refuses none. */
export function sshRuleFinding(image: string, root: RootView): Finding | undefined {
  if (!hasProgram(root, 'sshd')) return undefined;
  if (effectiveConfiguration(root, 'etc/pam.d/sshd') === undefined) {
    const message = `\`ssh_needs_job\` has no effect in the image ${image}, which has no /etc/pam.d/sshd`;
    return warning(message, 'give the image an sshd that uses PAM');
  }
  if (hasPamModule(root, 'pam_slurm_adopt')) return undefined;
  return warning(
    `no user can ssh to the nodes of the image ${image}, because \`ssh_needs_job\` needs pam_slurm_adopt.so`,
    `run farm image build ${image}, and restart its nodes; an imported image needs the module from its own packages`,
  );
}

function failureFindings(failures: ReturnType<typeof readBatchProblems>['failures']): readonly Finding[] {
  return failures.map(({ step, error, hint }) => warning(`farm cannot ${step}: ${error.replace(/\s+/g, ' ')}`, hint));
}

/** Does not ask slurmctld: outside a lab, its address is unreachable or belongs to another machine. */
function labFindings(farm: Farm): readonly Finding[] {
  return [
    warning("slurmctld was not checked, because it runs in the lab's network", 'run: farm lab shell farm doctor'),
    ...failureFindings(readBatchProblems(batchPaths(farm.directory).troubles).failures),
  ];
}

async function queueFindings(farm: Farm, statuses: readonly NodeStatus[], now: number): Promise<readonly Finding[]> {
  const { nodes, release } = slurmImages(farm);
  const { troubles: problemsPath } = batchPaths(farm.directory);
  const { failures, refusals } = readBatchProblems(problemsPath);
  const failed = failureFindings(failures);
  // This file exists only while the queue is served, as does the slurm user that the commands require.
  if (!existsSync(problemsPath) || !(await isSlurmctldUp(farm.directory))) {
    return [
      warning(
        'slurmctld is not running, so no job can be submitted or started',
        'start farm serve, which runs it, or run: systemctl start farm-batch',
      ),
      ...failed,
    ];
  }
  const queued = new Set(nodes.map(({ name }) => name));
  const outside = farm.nodes.map(({ name }) => name).filter((name) => !queued.has(name));
  const builds = imagesOf(farm.nodes.filter(({ name }) => !queued.has(name))).map(
    (image) => `farm image build ${image}`,
  );
  const inSlurm = await slurmNodes(farm.directory);
  const recent = refusals.filter(({ at }) => now - at < refusalTtlMs);
  return [
    { check, state: 'ok', message: `slurmctld ${release.toFixed(2)} answers; nodes in the queue: ${inSlurm.length}` },
    ...failed,
    ...(outside.length === 0
      ? []
      : [
          warning(
            `${foldNames(outside)}: the node is not in the queue, because its image has no Slurm that the controller can use`,
            `build the image again from its recipe, which adds Slurm: ${builds.join('; ')}; or see: farm docs images/importing`,
          ),
        ]),
    ...refusalFindings(farm, recent),
    ...drainedFindings(inSlurm, nodesWithLostHardware(farm, statuses)),
  ];
}

const refusalMessages: Readonly<Record<Refusal['why'], readonly [message: string, hint: string]>> = {
  key: [
    'the node has another munge key than the server',
    'run on the node: systemctl restart munge slurmd; if that does not help, farm explain ' +
      'NODE /etc/farm/munge.key shows whether another file hides the key',
  ],
  clock: [
    "the node's clock and the server's are more than five minutes apart, so munge refuses it",
    'check the clocks of the node and the server with timedatectl',
  ],
};

function refusalFindings({ nodes }: Pick<Farm, 'nodes'>, refusals: readonly Refusal[]): readonly Finding[] {
  const names = new Set(nodes.map(({ name }) => name));
  const ofNodes = Object.entries(refusalMessages).flatMap(([why, [message, hint]]) => {
    const senders = refusals
      .filter((refusal) => refusal.why === why && names.has(refusal.from))
      .map(({ from }) => from);
    return senders.length === 0 ? [] : [warning(`${foldNames(senders)}: ${message}`, hint)];
  });
  if (refusals.every(({ from }) => names.has(from))) return ofNodes;
  const hint = 'two farms may be in one network: give each a network of its own';
  return [...ofNodes, warning('an unknown machine contacts the queue, and munge refuses it', hint)];
}

function nodesWithLostHardware(farm: Farm, statuses: readonly NodeStatus[]): ReadonlySet<string> {
  const known = readKnownHardware(batchPaths(farm.directory).hardware);
  const reported = new Map(statuses.map(({ name, agent }) => [name, agent?.hardware]));
  const reduced = farm.nodes.filter((node) => {
    const before = hardwareOfNode(known, node);
    const now = reported.get(node.name);
    return before !== undefined && now !== undefined && describeHardwareLoss(before, now) !== undefined;
  });
  return new Set(reduced.map(({ name }) => name));
}

function drainedFindings(nodes: readonly SlurmNode[], withLostHardware: ReadonlySet<string>): readonly Finding[] {
  const reasons = new Set(
    nodes.flatMap(({ reason }) => (reason === undefined || isRoutineReason(reason) ? [] : [reason])),
  );
  return [...reasons].map((reason) => {
    const drained = nodes.filter((node) => node.reason === reason).map(({ name }) => name);
    const names = foldNames(drained);
    const message = `${names}: the node takes no jobs: ${reason}`;
    if (isMountReason(reason))
      return warning(
        message,
        `if that is new in farm.yaml, restart the node; otherwise see why with: farm ssh ${shellWord(names)} -- systemctl status --failed`,
      );
    return warning(
      message,
      drained.every((name) => withLostHardware.has(name))
        ? `repair the PC, or accept its present hardware with: farm batch accept ${shellWord(names)}`
        : `see the details with: scontrol show node ${shellWord(names)}`,
    );
  });
}
