// The context of jobs: the agent's services, and the values that all kinds of job derive from them.

import { setMaxListeners } from 'node:events';
import { readFileSync } from 'node:fs';
import { freemem, totalmem } from 'node:os';
import type { Ipv4 } from '../../base/addresses.ts';
import type { Log } from '../../base/log.ts';
import type { Measures } from '../../cluster/entry.ts';
import type { Link } from '../../cluster/link/link.ts';
import type { ClusterMap } from '../../cluster/map/nodes.ts';
import type { MemberTable } from '../../cluster/members.ts';
import type { Sampler } from '../machine/sample.ts';
import { whyAgentIsShutOut, whyMountsAreHidden } from '../mfs/foreign-mounts.ts';
import { parseMounts, whyRootIsHidden } from '../mfs/shown-mounts.ts';
import type { PeerTrust } from '../sealed/peer-trust.ts';
import type { AdoptMode } from '../settings/openmosix-config.ts';
import type { AgentState } from '../settings/persistent-state.ts';
import { every } from '../ticks.ts';
import type { MachineSnapshot } from './balancing/local-node.ts';
import type { GuestEviction } from './guest-eviction.ts';
import { findCriu } from './node/criu.ts';
import type { ThisNode } from './node/this-node.ts';
import { ownVersions } from './node/versions.ts';
import { createKillNotifier } from './notices/kill-notices.ts';

export const runDirectory = '/run/farm-agent';

export interface MigrationOptions {
  readonly self: { readonly id: number; readonly address: Ipv4 };
  readonly incarnation: number;
  readonly map: () => ClusterMap;
  /** Returns node host names, keyed by address. */
  readonly names: () => ReadonlyMap<Ipv4, string>;
  readonly trust: PeerTrust;
  readonly table: MemberTable;
  readonly state: AgentState;
  readonly sampler: Sampler;
  readonly measures: () => Measures | undefined;
  readonly link: Link;
  /** The farm's image that this node has booted; empty if it has none. */
  readonly image: string;
  /** The server that stores checkpoints. */
  readonly server: string;
  readonly homeLost: 'kill' | 'restart';
  readonly adopt: AdoptMode;
  /** Returns the CPU features that all nodes have, if the nodes differ. */
  readonly commonFeatures: () => readonly string[] | undefined;
  /** Returns the nodes that the administrator has declared always on. */
  readonly alwaysOn: () => readonly Ipv4[];
  readonly eviction: Pick<GuestEviction, 'flags' | 'isSeated' | 'lookForUser'>;
  /** Announces changed flags or guests to the cluster. */
  readonly announce: () => void;
  /** Schedules a report to the server. */
  readonly report: () => void;
  readonly log: Log;
}

export type JobContext = Awaited<ReturnType<typeof openJobContext>>;

/** `stopping` ends the node's timers, and thus all periodic tasks. */
export async function openJobContext(options: MigrationOptions, stopping: AbortSignal) {
  const { map, names, eviction } = options;
  setMaxListeners(0, stopping); // each periodic task listens
  return {
    ...options,
    node: await thisNode(options, stopping),
    stopping,
    nodes: () => [...map().addresses].map(([id, address]) => ({ id, address, name: names().get(address) ?? address })),
    machine: () => machineOf(options),
    /** Returns true while guests are refused. */
    isBlocked(): boolean {
      eviction.lookForUser();
      return eviction.flags().block || eviction.flags().expel;
    },
  };
}

async function thisNode(
  { self: { id: self }, link, log, table, image, trust }: MigrationOptions,
  stopping: AbortSignal,
): Promise<ThisNode> {
  const shutOut = whyAgentIsShutOut();
  const criu = await findCriu();
  return {
    self,
    link,
    log,
    trust,
    notifyKilled: createKillNotifier(log),
    now: () => performance.now(),
    member: (id) => table.members.get(id),
    versions: await ownVersions(criu.version, image),
    criuError: criu.error,
    whyJobsStay:
      trust.selfContainedBlocker?.message ??
      whyRootIsHidden(parseMounts(readFileSync('/proc/self/mountinfo', 'latin1'))) ??
      whyMountsAreHidden() ??
      (shutOut && `${shutOut}; an ordinary job can move`),
    whyNoCheckpoints: shutOut,
    others: () =>
      [...table.members.values()].filter(({ id, state }) => id !== self && state === 'alive').map(({ id }) => id),
    after: (milliseconds, act) => void setTimeout(() => stopping.aborted || act(), milliseconds).unref(),
    every(intervalMs, act) {
      if (!stopping.aborted) stopping.addEventListener('abort', every(intervalMs, act));
    },
  };
}

function machineOf({ measures, state, sampler, eviction }: MigrationOptions): MachineSnapshot {
  const { memory = { total: totalmem(), free: freemem() }, pressure } = measures() ?? {};
  return {
    flags: eviction.flags(),
    cpus: sampler.cpus(),
    speed: state.get().speed?.value ?? 1,
    ...sampler.work(),
    memory,
    memoryPressure: pressure?.memory ?? 0,
  };
}
