// The report of a node's agent to the server: JSON in the body of POST /agent/report.
import * as z from 'zod/mini';
import {
  flag,
  integer,
  integerIn,
  listOf,
  mapped,
  nonNegative,
  numberUpTo,
  object,
  objectParser,
  optional,
  refined,
  text,
  textMatching,
} from '../../../base/json/schemas.ts';
import { instructionFlagsIn } from '../../cpu-features.ts';
import { factFields } from '../../entry.ts';
import { maxNodeId } from '../../map/map-entry.ts';
import { memberStates } from '../../members.ts';
import { nodeId } from '../job-spec.ts';
import { maxLackingDevices, readFacts, readHardware, readLackingDevice } from './facts.ts';
import { readReportedJob } from './jobs.ts';
import { maxUses, usePattern } from './use.ts';

export const reportPath = '/agent/report';

/** The time between two reports when nothing has changed. */
export const reportIntervalMs = 5000;

/** The speaker's report is the largest: about 100 KB for 200 members. */
export const maxReportBytes = 160 * 1024;

/** The most members in a report, so that total traffic does not grow quadratically. `counts` has the totals. */
export const maxReportedMembers = 64;

/** Members with full facts per report. The speaker rotates through them, covering 1,000 in 25 s. */
export const maxSeenMembers = 200;

export const maxFailedUnits = 16;
export const maxMissingMounts = 4;

export const maxReportedUsers = 32;
export const maxReportedJobs = 200;

const maxCpuFeatures = 200;

/** Per systemd.unit(5); safe to print on a terminal. */
export const unitNamePattern: RegExp = /^[\w:.@\\-]{1,255}$/;

/** The mount points that farm.yaml allows; safe to print on a terminal. */
export const mountPointPattern: RegExp = /^\/[\w.+@/-]{1,1023}$/;

/** `agent`: the agent is running; `up`: systemd has finished booting; `leaving`: the agent is stopping. */
export const stages = ['agent', 'up', 'leaving'] as const;
export type Stage = (typeof stages)[number];

const member = { id: nodeId, state: z.enum(memberStates) };
const memberCount = integerIn(0, maxNodeId);

/** `age`: seconds since the member was last seen, if ever. */
const readMember = objectParser(() => ({ ...member, age: optional(nonNegative) }));
export type ReportedMember = ReturnType<typeof readMember>;

/** `age`: of the facts, in seconds. */
const readSeen = objectParser(() => ({ ...member, age: nonNegative, facts: readFacts.schema }));
/** A member as the reporting node sees it. The server builds its cluster view from these. */
export type SeenMember = ReturnType<typeof readSeen>;

/**
 * Validates a report and drops unknown fields. Throws `WireError` `shape`. A refused report makes its node silent, so the
 * fields that only jobs and the batch queue need are optional.
 */
export const readReport = objectParser(() => ({
  /** Host name. */
  name: textMatching(/^[a-zA-Z0-9][\w.-]{0,252}$/),
  /** Number of the node in openmosix.map. */
  id: nodeId,
  /** Increases with each agent start; the same value as in gossip. */
  incarnation: integer,
  stage: z.enum(stages),
  /** Output of `systemctl is-system-running`, e.g. `starting`, `running`, `degraded`. */
  system: textMatching(/^[a-z-]{1,32}$/),
  /** Seconds since the kernel started. */
  uptime: nonNegative,
  /** Load in openMosix's units. */
  load: numberUpTo(2 ** 32),
  cpus: factFields.cpus,
  /** Memory in bytes. */
  memory: refined(
    object({ total: integer, available: integer }),
    ({ total, available }) => available <= total,
    'more is available than there is',
  ),
  /** Number of other nodes in each state. */
  counts: object({
    unknown: memberCount,
    alive: memberCount,
    suspect: memberCount,
    dead: memberCount,
    left: memberCount,
  }),
  /** Other nodes: failing ones first, then alive, then unknown. */
  members: listOf(maxReportedMembers, readMember.schema),
  /** The reporting node and, from the speaker, the next batch of other members. */
  seen: listOf(maxSeenMembers, readSeen.schema),
  /** The agent's version. */
  version: factFields.version,
  /** Its `agentProtocol`. A report without one counts as that of another protocol. */
  protocol: optional(integer),
  /** The version of the image that the node has booted: `debian-13/4f2a90cc1b7e`. */
  image: optional(textMatching(/^[\w.-]{1,100}\/[0-9a-f]{12}$/)),
  failedUnits: listOf(maxFailedUnits, textMatching(unitNamePattern)),
  /** The units that a slow boot is still starting. */
  startingUnits: optional(listOf(maxFailedUnits, textMatching(unitNamePattern))),
  /** Whether this boot has shown a login screen. Absent from a node that is not meant to have one. */
  loginScreen: optional(z.enum(['shown', 'missing'])),
  /** For the batch queue: the first mount points of farm.yaml at which nothing is mounted. */
  missingMounts: optional(listOf(maxMissingMounts, textMatching(mountPointPattern))),
  lackingDevices: optional(listOf(maxLackingDevices, readLackingDevice.schema)),
  /** True once the agent can run jobs. */
  takesJobs: optional(flag),
  /** True if it runs jobs, but no self-contained ones, and makes no checkpoints. */
  lacksCriu: optional(flag),
  /** In Mbit/s, if known. */
  linkSpeed: optional(integer),
  /** UIDs of logged-in users. */
  people: listOf(maxReportedUsers, integerIn(0, 2 ** 32)),
  /** The ways in which the node is in use; empty if it is idle. */
  uses: listOf(maxUses, textMatching(usePattern)),
  /** For the batch queue. */
  hardware: optional(readHardware.schema),
  /** CPU features, on x86-64 only. */
  instructions: optional(mapped(listOf(maxCpuFeatures, text), instructionFlagsIn)),
  /** Jobs with this home node. */
  jobs: optional(listOf(maxReportedJobs, readReportedJob.schema)),
}));
export type AgentReport = ReturnType<typeof readReport>;

/** Returns a warning if the link is below 1 Gbit/s, as with a damaged cable. */
export function slowLinkWarning({ linkSpeed }: Pick<AgentReport, 'linkSpeed'>): string | undefined {
  return linkSpeed !== undefined && linkSpeed < 1000 ? `network at only ${linkSpeed} Mbit/s` : undefined;
}
