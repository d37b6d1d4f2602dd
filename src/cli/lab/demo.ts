// farm demo: boots diskless virtual machines and waits until they form a cluster.

import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { Command } from 'commander';
import { systemClock } from '../../base/clock.ts';
import { FarmError } from '../../base/errors.ts';
import { loadFarm } from '../../farm/config/config.ts';
import { imagesDirectory, labDirectory } from '../../farm/config/directory.ts';
import type { FarmStatus } from '../../farm/machines/status.ts';
import type { NodeStatus } from '../../farm/machines/status-response.ts';
import { farmMap } from '../../farm/published/own-map.ts';
import { findLab, type Lab } from '../../lab/lab.ts';
import { type MachineStage, openStages } from '../../lab/stages.ts';
import { buildWithProgress } from '../build-image.ts';
import { fetchStatus } from '../farm-status.ts';
import { openInterrupts } from '../interrupts.ts';
import { numberArgument } from '../options.ts';
import { table } from '../text.ts';
import { accelOption, bringUpLab, type LabUpOptions, labUsageHints } from './bring-up.ts';
import { openDemoFarm, resetDemoNodes } from './demo-farm.ts';

interface DemoOptions {
  readonly directory: string;
  readonly machines: number;
  readonly accel: LabUpOptions['accel'];
  readonly keep?: boolean;
  readonly rebuild?: boolean;
}

const image = 'debian-13';
const pollIntervalMs = 200;

/** Maximum time without progress. An unaccelerated boot on two cores takes under a minute. */
const stallTimeoutMs = 300_000;

export function demoCommand(): Command {
  return new Command('demo')
    .description('build and boot a demo cluster of diskless virtual machines')
    .option('--directory <dir>', 'directory for the demo farm', join('.farm', 'demo'))
    .option('--machines <n>', 'number of machines', numberArgument(1, 64), 2)
    .option('--keep', 'leave the demo running and show how to inspect it')
    .option('--rebuild', 'rebuild the node image even if it exists')
    .addOption(accelOption())
    .action(demo);
}

async function demo(options: DemoOptions): Promise<void> {
  const directory = resolve(options.directory); // the server is started in another working directory
  const started = Date.now();
  openDemoFarm(directory);
  if (findLab(labDirectory(directory)) !== undefined) {
    throw new FarmError('lab.running', 'the demo is running already', `stop it with: farm -C ${directory} lab down`);
  }
  if (options.rebuild === true || !existsSync(join(imagesDirectory(directory), image, 'current'))) {
    console.log('Building the node image: Debian 13, its kernel and the node agent.');
    await buildWithProgress(directory, image);
  }
  await resetDemoNodes(directory, systemClock);
  const { signal } = openInterrupts(
    new FarmError('demo.interrupted', 'interrupted', "the demo's machines and server were stopped"),
  );
  console.log(`Switching on ${options.machines} machines without disks. Only farm answers in their network.`);
  const lab = await bringUpLab(directory, options.machines, {
    memoryMiB: 512,
    accel: options.accel,
    keep: options.keep ?? false,
    signal,
  });
  try {
    const status = await watch(directory, lab, signal);
    console.log(`\n${clusterText(status)}`);
    console.log(`openmosix.map, the same on all nodes:\n\n${farmMap(loadFarm(directory))}`);
    console.log(`From nothing to a cluster in ${Math.round((Date.now() - started) / 1000)} s.`);
    if (options.keep === true) {
      console.log(`The demo is still running. Inspect it with:\n${labUsageHints(directory, lab)}`);
      return;
    }
  } catch (error) {
    if (signal.aborted || options.keep !== true) await lab.down();
    throw error;
  }
  await lab.down();
  console.log('The demo has stopped. To keep it running next time, add --keep.');
}

/** Shows every machine's stage until all machines are up and see each other. */
async function watch(directory: string, lab: Lab, signal: AbortSignal): Promise<FarmStatus> {
  const { machines } = await lab.status();
  const poweredOnAt = new Map(machines.map(({ name, since }) => [name, since]));
  const view = openStages(process.stdout, systemClock);
  let lastProgressAt = Date.now();
  let before = '';
  try {
    for (;;) {
      signal.throwIfAborted();
      const status = await fetchStatus(directory);
      const nodes = status.nodes.filter(({ name }) => poweredOnAt.has(name));
      view.update(nodes.map((node) => machineStage(node, poweredOnAt.get(node.name) ?? 0, nodes.length)));
      const failed = nodes.find(({ stage }) => stage === 'failed');
      if (failed !== undefined)
        throw new FarmError(
          'demo.failed',
          `${failed.name} cannot boot: ${failed.detail}`,
          `its console output is in ${lab.consoleLog(failed.name)}`,
        );
      if (nodes.every((node) => isComplete(node, nodes.length))) return { ...status, nodes };
      const now = JSON.stringify(nodes.map(({ stage, detail }) => [stage, detail]));
      if (now !== before) lastProgressAt = Date.now();
      before = now;
      const late = nodes.find(({ stage }) => stage !== 'up');
      if (Date.now() - lastProgressAt > stallTimeoutMs && late !== undefined) {
        throw new FarmError(
          'demo.stuck',
          `${late.name} has stayed at ${late.stage} for ${stallTimeoutMs / 1000} s`,
          `its console output is in ${lab.consoleLog(late.name)}`,
        );
      }
      // The next iteration throws the abort reason.
      await delay(pollIntervalMs, undefined, { signal }).catch(() => undefined);
    }
  } finally {
    view.close();
  }
}

/** Returns true if the node is up and sees every other node of the demo alive. */
function isComplete({ stage, agent }: NodeStatus, nodes: number): boolean {
  return stage === 'up' && agent !== undefined && agent.counts.alive >= nodes - 1;
}

const shownStages: Readonly<Record<NodeStatus['stage'], MachineStage['stage']>> = {
  off: 'DHCP',
  seen: 'DHCP',
  dhcp: 'DHCP',
  loader: 'loader',
  menu: 'loader',
  kernel: 'kernel',
  root: 'root',
  agent: 'agent',
  up: 'up',
  silent: 'agent',
  leaving: 'agent',
  failed: 'root',
};

function machineStage(node: NodeStatus, since: number, nodes: number): MachineStage {
  const detail = node.stage === 'off' ? 'switched on' : (node.detail ?? '');
  if (node.stage !== 'up') return { name: node.name, stage: shownStages[node.stage], since, detail };
  const others = node.agent?.counts.alive ?? 0;
  return {
    name: node.name,
    stage: 'up',
    since,
    until: node.reached?.up ?? node.since,
    detail: `sees ${others} of ${nodes - 1} other${nodes === 2 ? '' : 's'}`,
  };
}

/** Formats the nodes' reports as a table. */
function clusterText(status: FarmStatus): string {
  const rows = status.nodes.map(({ name, agent, id, address, stage, reached, bootedAt }) => {
    const seconds =
      reached?.up === undefined || bootedAt === undefined
        ? ''
        : `${Math.round((reached.up - bootedAt) / 1000)} s after its first DHCP message`;
    return [
      agent?.hostname ?? name,
      String(agent?.id ?? id),
      address,
      stage,
      `${agent?.counts.alive ?? 0} alive`,
      seconds,
    ];
  });
  return table([['HOSTNAME', 'NODE ID', 'ADDRESS', 'STAGE', 'OTHERS', 'UP'], ...rows]);
}
