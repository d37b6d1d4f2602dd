// The interface of the agent's parts, and the state that they share. daemon.ts lists them.
import manifest from '../../package.json' with { type: 'json' };
import type { FarmError } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import type { CommonCpuFeatures } from '../cluster/cpu-features.ts';
import type { Stage } from '../cluster/messages/server/report.ts';
import type { Use } from '../cluster/messages/server/use.ts';
import { startGuestEviction } from './jobs/guest-eviction.ts';
import type { Migration } from './jobs/start.ts';
import { openSampler } from './machine/sample.ts';
import type { SystemState } from './machine/system.ts';
import type { watchKeyFile } from './membership/file-watchers.ts';
import type { Membership } from './membership/member.ts';
import { ownFacts } from './own-facts.ts';
import type { Reporter } from './reports/report.ts';
import { Logins } from './sealed/logins.ts';
import { PairKeyCache } from './sealed/pair-key-cache.ts';
import { openTrust, type PeerTrust, sealedTrust } from './sealed/peer-trust.ts';
import { serverClient } from './sealed/server-client.ts';
import type { readNodeConfig } from './settings/openmosix-config.ts';
import type { AgentState } from './settings/persistent-state.ts';
import type { Settings } from './settings/settings.ts';
import type { NetworkSwap } from './swap/network-swap.ts';

/** For display only. Compatibility depends on protocol and format numbers. */
export const agentVersion = manifest.version;

/** The leave announcements must fit into one second. */
export const leaveTimeoutMs = 700;

export const now = (): number => performance.now();

/** A running part of the agent. The agent stops by calling the last four hooks in turn, each on all parts. */
export interface Part {
  /** Reads its files again. */
  poll?(): unknown;
  /** Saves what would be lost with the machine, or with a change of the protocol. Not called when the agent fails or restarts itself. */
  prepareShutdown?(): unknown;
  /** Stops its timers and takes leave of other machines, within `leaveTimeoutMs`. */
  leave?(): unknown;
  /** Leaves its work to the next agent. */
  handOver?(): unknown;
  /** Stops serving this machine's users. The part that has started last is closed first. */
  close?(): unknown;
}

/** Files that the agent reads before it starts any part. */
interface AgentFiles {
  readonly key: Awaited<ReturnType<typeof watchKeyFile>>;
  readonly config: ReturnType<typeof readNodeConfig>;
  readonly state: AgentState;
}

export type Wiring = ReturnType<typeof wire>;

/** Values that parts give each other. Each is undefined until its part runs; outside a cluster, most never do. */
interface Shared {
  stage: Stage;
  system: SystemState;
  /** Looks now for the ways in which this node is in use. For `power`, it trusts nothing that it remembers. */
  uses: (purpose: 'report' | 'power') => readonly Use[];
  /** True once `migration` and `swap` have started, or have turned out to be absent. */
  hasStartedJobs?: boolean;
  /** True if the next agent will have another protocol, by the server's latest answer. */
  isOutdated?: boolean;
  membership?: Membership;
  reporter?: Reporter;
  /** The CPU features of all nodes, by the server's latest answer. */
  commonFeatures?: CommonCpuFeatures | undefined;
  migration?: Migration | undefined;
  swap?: NetworkSwap | undefined;
}

/** `fail` stops the agent with a reason. */
export function wire(settings: Settings, log: Log, files: AgentFiles, fail: (error: FarmError) => void) {
  const { key, config, state } = files;
  const shared: Shared = { stage: 'agent', system: { word: 'unknown', failedUnits: [] }, uses: () => ['unknown'] };
  const sampler = openSampler(now());
  const guests = (): number => shared.migration?.guests() ?? 0;
  const announce = (): void => shared.membership?.announce();
  const flags = () => state.get().flags;
  const eviction = startGuestEviction({ rule: config.peopleFirst, flags, guests, announce, now, log });
  const metrics = ownFacts({
    state,
    flags: eviction.flags,
    sampler,
    guests,
    version: agentVersion,
    now,
    advertise: (memory) => shared.swap?.lender?.advertise(memory),
  });
  const refused: Record<string, number> = {};
  return {
    settings,
    log,
    config,
    state,
    fail,
    shared,
    sampler,
    announce,
    eviction,
    metrics,
    refused,
    trust: chooseTrust(settings, log),
    keys: () => key.keys,
    report: (): void => shared.reporter?.poke(),
    /** Counts a refused datagram. Only the first of each kind is logged, so that a sender cannot flood the journal. */
    refuse(reason: string, from: string, detail: string): void {
      refused[reason] = (refused[reason] ?? 0) + 1;
      if (refused[reason] === 1) log('warn', 'cluster.refused', { reason, from, detail });
    },
  };
}

function chooseTrust({ isSealed, server, serverPort }: Settings, log: Log): PeerTrust {
  if (!isSealed) return openTrust;
  const fetchText = serverClient(server, serverPort);
  return sealedTrust(new PairKeyCache(fetchText, log), new Logins(fetchText));
}
