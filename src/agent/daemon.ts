// A node's agent: the list of its parts, which it starts and stops.

import { FarmError } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import { writeNoJobsReason } from './jobs/mosrun/no-jobs.ts';
import { followSpeed } from './machine/speed.ts';
import type { MapFile } from './membership/cluster-files.ts';
import { watchKeyFile } from './membership/file-watchers.ts';
import { chooseMap } from './membership/map-source.ts';
import { watchMounts } from './missing-mounts.ts';
import { findPlace, joinCluster } from './parts/cluster.ts';
import { followSystem, serveHpc, serveOwnStatus } from './parts/local.ts';
import { connectPeers } from './parts/peers.ts';
import { followOverlay } from './parts/ram-root.ts';
import { startReporting } from './parts/reporting.ts';
import { watchUse } from './parts/use.ts';
import { readNodeConfig } from './settings/openmosix-config.ts';
import { openState } from './settings/persistent-state.ts';
import type { Settings } from './settings/settings.ts';
import { every } from './ticks.ts';
import { leaveTimeoutMs, type Part, type Wiring, wire } from './wiring.ts';

export interface Agent {
  /** Resolves with the reason why the agent must stop. `agent.restart` means that the node's ID or map has changed. */
  readonly failed: Promise<FarmError>;
  /** If the machine is shutting down, sends its guests and the pages of other nodes away. */
  prepareShutdown(): Promise<unknown>;
  /** Leaves the cluster, saves the state of job streams for the next agent, and stops within a few seconds. */
  stop(): Promise<void>;
}

async function startParts(wiring: Wiring, mapFile: MapFile | undefined, parts: Part[]): Promise<void> {
  const { settings, state, trust, shared, log } = wiring;
  const poll = (): void => void callAll(parts, 'poll');

  trust.refresh();
  parts.push({ poll: trust.refresh });
  const mounts = await watchMounts(log, wiring.report);
  parts.push({ poll: () => mounts.poll() });
  const place = await findPlace(wiring, mapFile);
  parts.push(place);
  const { self, map } = place;
  const member = self && (await joinCluster(wiring, self, map));
  if (member !== undefined) parts.push(member);
  parts.push(await serveOwnStatus(wiring, map));
  if (member !== undefined) {
    const { name, cluster } = settings;
    const { id, address } = member.self;
    log('info', 'agent.started', { name, id, address, cluster, nodes: map.file.map.addresses.size });
    parts.push(watchUse(wiring));
    parts.push(startReporting(wiring, member, mounts));
  } else {
    log('info', 'agent.apart', { name: settings.name, file: map.file.path });
    writeNoJobsReason(
      new FarmError('agent.apart', 'this node is in no cluster', 'give it a map: setpe -w -f /etc/openmosix.map'),
    );
  }
  parts.push(followSystem(wiring));
  // The remaining parts take seconds while a slow machine boots, so report to the server first.
  await shared.reporter?.firstReport;
  parts.push({ leave: followSpeed({ state, log }) }, { leave: () => state.settled(leaveTimeoutMs) });
  parts.push(followOverlay(wiring));
  if (member !== undefined) parts.push(connectPeers(wiring, member, map));
  parts.push(await serveHpc(wiring, map, poll));
  parts.push({ leave: every(settings.reportInterval, poll) });
}

/** Throws the `FarmError`s of the agent's files, of `identifySelf` and of its sockets. */
export async function startAgent(settings: Settings, log: Log): Promise<Agent> {
  const key = await watchKeyFile(settings.keyPath, log);
  const config = readNodeConfig(settings.config);
  const mapFile = await chooseMap(settings, log);
  const state = await openState(settings.stateDirectory, config.configured, log);
  const { promise: failed, resolve: fail } = Promise.withResolvers<FarmError>();
  const wiring = wire(settings, log, { key, config, state }, fail);
  const parts: Part[] = [{ poll: () => key.poll() }, { leave: wiring.eviction.close }];
  try {
    await startParts(wiring, mapFile, parts);
  } catch (error) {
    await callAll(parts, 'leave');
    throw error;
  }
  return {
    failed,
    prepareShutdown: () => callAll(parts, 'prepareShutdown'),
    async stop() {
      wiring.shared.stage = 'leaving';
      await callAll(parts, 'leave');
      await callAll(parts, 'handOver');
      for (const part of [...parts].reverse()) await part.close?.();
      log('info', 'agent.ended');
    },
  };
}

function callAll(parts: readonly Part[], hook: keyof Part): Promise<unknown> {
  return Promise.all(parts.map((part) => part[hook]?.()));
}
