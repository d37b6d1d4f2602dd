// The report of a node's agent to the server: JSON in the body of POST /agent/report.
import {
  type Fields,
  fields,
  flag,
  integer,
  integers,
  list,
  matchingText,
  nonNegative,
  omitUndefined,
  oneOf,
  optionalField,
  texts,
} from '../../../base/fields.ts';
import { dispatchFeaturesIn } from '../../cpu-features.ts';
import type { NodeFacts } from '../../entry.ts';
import { maxNodeId } from '../../map/map.ts';
import { type MemberState, memberStates } from '../../members.ts';
import { type Hardware, maxCpus, readFacts, readHardware, versionPattern } from './facts.ts';
import { type JobReported, readReportedJob } from './jobs.ts';

export const reportPath = '/agent/report';

/** Applies when nothing has changed. */
export const reportIntervalMs = 5000;

/** The speaker's report is the largest: about 100 KB for 200 members. */
export const maxReportBytes = 160 * 1024;

/** Keeps total traffic from growing quadratically. `counts` has the totals. */
export const maxReportedMembers = 64;

/** Members with full facts per report. The speaker rotates through them, covering 1,000 in 25 s. */
export const maxSeenMembers = 200;

export const maxFailedUnits = 16;

export const maxReportedUsers = 32;
export const maxReportedJobs = 200;

const maxCpuFeatures = 200;

/** Per systemd.unit(5); safe to print on a terminal. */
export const unitNamePattern: RegExp = /^[\w:.@\\-]{1,255}$/;

/** `agent`: the agent is running; `up`: systemd has finished booting; `leaving`: the agent is stopping. */
export type Stage = 'agent' | 'up' | 'leaving';

export const stages: readonly Stage[] = ['agent', 'up', 'leaving'];

export interface ReportedMember {
  readonly id: number;
  readonly state: MemberState;
  /** Seconds since the member was last seen, if ever. */
  readonly age?: number;
}

type MemberCounts = Readonly<Record<MemberState, number>>;

/** A member as the reporting node sees it. The server builds its cluster view from these. */
export interface SeenMember {
  readonly id: number;
  readonly state: MemberState;
  /** Age of the facts in seconds. */
  readonly age: number;
  readonly facts: NodeFacts;
}

export interface AgentReport {
  /** Load in openMosix's units. */
  readonly load: number;
  readonly cpus: number;
  /** Memory in bytes. */
  readonly memory: { readonly total: number; readonly available: number };
  /** Host name. */
  readonly name: string;
  /** Number of the node in openmosix.map. */
  readonly id: number;
  /** Increases with each agent start; the same value as in gossip. */
  readonly incarnation: number;
  readonly stage: Stage;
  /** Output of `systemctl is-system-running`, e.g. `starting`, `running`, `degraded`. */
  readonly system: string;
  /** At most 16. Omitted by older agents. */
  readonly failedUnits?: readonly string[];
  /** In Mbit/s, if known. */
  readonly linkSpeed?: number | undefined;
  /** True once the agent can run jobs. Omitted by older agents. */
  readonly takesJobs?: boolean;
  /** UIDs of logged-in users. Older agents omit this and `jobs`. */
  readonly people?: readonly number[];
  /** Jobs with this home node, up to `maxReportedJobs`. */
  readonly jobs?: readonly JobReported[];
  /** For the batch queue. Omitted by older agents. */
  readonly hardware?: Hardware;
  /** CPU features that glibc dispatches on. x86-64 only; omitted by older agents. */
  readonly instructions?: readonly string[];
  /** Seconds since the kernel started. */
  readonly uptime: number;
  /** Number of other nodes in each state. */
  readonly counts: MemberCounts;
  /** Up to 64 other nodes: failing ones first, then alive, then unknown. */
  readonly members: readonly ReportedMember[];
  /** The reporting node and, from the speaker, the next batch of other members. */
  readonly seen: readonly SeenMember[];
  /** The agent's version. */
  readonly version: string;
}

/** Returns a warning if the link is below 1 Gbit/s, as with a damaged cable. */
export function slowLinkWarning({ linkSpeed }: Pick<AgentReport, 'linkSpeed'>): string | undefined {
  return linkSpeed !== undefined && linkSpeed < 1000 ? `network at only ${linkSpeed} Mbit/s` : undefined;
}

/** Validates a report and drops unknown fields. Throws `WireError` `shape`. */
export function readReport(value: unknown): AgentReport {
  const from = fields(value, 'the report');
  const memory = fields(from.get('memory'), 'memory');
  const total = integer(memory, 'total');
  const counts = fields(from.get('counts'), 'counts');
  const count = (state: MemberState) => integer(counts, state, 0, maxNodeId);
  return {
    name: matchingText(from, 'name', /^[a-zA-Z0-9][\w.-]{0,252}$/),
    id: integer(from, 'id', 1, maxNodeId),
    incarnation: integer(from, 'incarnation'),
    stage: oneOf(from, 'stage', stages),
    system: matchingText(from, 'system', /^[a-z-]{1,32}$/),
    uptime: nonNegative(from, 'uptime'),
    load: nonNegative(from, 'load', 2 ** 32),
    cpus: integer(from, 'cpus', 1, maxCpus),
    memory: { total, available: integer(memory, 'available', 0, total) },
    counts: {
      unknown: count('unknown'),
      alive: count('alive'),
      suspect: count('suspect'),
      dead: count('dead'),
      left: count('left'),
    },
    members: list(from, 'members', maxReportedMembers, readMember),
    seen: list(from, 'seen', maxSeenMembers, readSeen),
    version: matchingText(from, 'version', versionPattern),
    ...omitUndefined({
      failedUnits: optionalField(from, 'failedUnits', readUnits),
      takesJobs: optionalField(from, 'takesJobs', flag),
    }),
    ...omitUndefined({ linkSpeed: optionalField(from, 'linkSpeed', integer) }),
    ...omitUndefined({
      people: optionalField(from, 'people', (all, name) => integers(all, name, maxReportedUsers, 0, 2 ** 32)),
    }),
    ...omitUndefined({ hardware: optionalField(from, 'hardware', (all, name) => readHardware(all.get(name))) }),
    ...omitUndefined({
      instructions: optionalField(from, 'instructions', (all, name) =>
        dispatchFeaturesIn(texts(all, name, maxCpuFeatures)),
      ),
    }),
    ...omitUndefined({
      jobs: optionalField(from, 'jobs', (all, name) => list(all, name, maxReportedJobs, readReportedJob)),
    }),
  };
}

function readUnits(from: Fields, name: string): readonly string[] {
  return list(from, name, maxFailedUnits, (unit) => matchingText(new Map([[name, unit]]), name, unitNamePattern));
}

function readMember(value: unknown): ReportedMember {
  const from = fields(value, 'a member');
  const age = optionalField(from, 'age', nonNegative);
  const member = { id: integer(from, 'id', 1, maxNodeId), state: oneOf(from, 'state', memberStates) };
  return age === undefined ? member : { ...member, age };
}

function readSeen(value: unknown): SeenMember {
  const from = fields(value, 'a member');
  return {
    id: integer(from, 'id', 1, maxNodeId),
    state: oneOf(from, 'state', memberStates),
    age: nonNegative(from, 'age'),
    facts: readFacts(from.get('facts')),
  };
}
