// The report of a node's agent to the server: JSON in the body of POST /agent/report.
import { amount, type Fields, fields, flag, list, oneOf, perhaps, present, texts, whole, wholes, word } from '../../../base/fields.ts';
import type { Facts } from '../../entry.ts';
import { choicesIn } from '../../instructions.ts';
import { nodeIdMax } from '../../map/map.ts';
import { type MemberState, memberStates } from '../../members.ts';
import { cpusMax, type Hardware, readFacts, readHardware, versionForm } from './facts.ts';
import { type JobReported, readReported } from './jobs.ts';

/** The resource on the farm's HTTP server that takes reports. */
export const reportPath = '/agent/report';

/** Milliseconds between two reports of an agent that has nothing new to say. */
export const reportInterval = 5000;

/** Largest report that is read, in bytes. The speaker's is the largest: 200 members with all that is known of them, some 100 KB. */
export const reportBytesMax = 160 * 1024;

/** Most members that a report names: what N nodes send must not grow with N squared. The totals are in `counts`. */
export const reportedMembersMax = 64;

/** Most members of which one report has all that is known. One node, the speaker, tells of all, so many at a time: of 1,000 in 25 s. */
export const seenMax = 200;

/** Most failed units that a report names. */
export const failedUnitsMax = 16;

/** Most people, and most jobs, that a report names. */
export const peopleMax = 32;
export const reportedJobsMax = 200;

/** Most instructions that a report names. */
const instructionsMax = 200;

/** The name of a unit, as systemd.unit(5) has it: nothing that a terminal would take for more than text. */
export const unitForm: RegExp = /^[\w:.@\\-]{1,255}$/;

/** `agent`: the agent runs; `up`: systemd says that the boot is complete; `leaving`: the agent was asked to end. */
export type Stage = 'agent' | 'up' | 'leaving';

export const stages: readonly Stage[] = ['agent', 'up', 'leaving'];

export interface ReportedMember {
  readonly id: number;
  readonly state: MemberState;
  /** Seconds since the member was last heard of; absent if it never was. */
  readonly age?: number;
}

type MemberCounts = Readonly<Record<MemberState, number>>;

/** A member as the reporting node sees it: these make up what the server knows of the cluster. */
export interface SeenMember {
  readonly id: number;
  readonly state: MemberState;
  /** Seconds since the member said this. */
  readonly age: number;
  readonly facts: Facts;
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
  /** Number of the agent's start, as in its announcements: larger after each. */
  readonly incarnation: number;
  readonly stage: Stage;
  /** The word of `systemctl is-system-running`, e.g. `starting`, `running`, `degraded`. */
  readonly system: string;
  /** Names of failed units, at most 16. Agents of older images do not tell them. */
  readonly failedUnits?: readonly string[];
  /** Speed of the node's network card in Mbit/s, if card and agent tell it. */
  readonly linkSpeed?: number | undefined;
  /** True once the agent has started all that jobs need. Older agents do not tell it. */
  readonly takesJobs?: boolean;
  /** User ids of the people who are logged in. Older agents tell neither these nor their jobs. */
  readonly people?: readonly number[];
  /** The first jobs whose home this node is. */
  readonly jobs?: readonly JobReported[];
  /** Processors and memory, for the batch queue. Older agents do not tell them. */
  readonly hardware?: Hardware;
  /** The processor's instructions among which the C library chooses. Older agents, and those of other machines than x86-64, do not tell them. */
  readonly instructions?: readonly string[];
  /** Seconds since the kernel started. */
  readonly uptime: number;
  /** The other nodes of the map: how many are in each state. */
  readonly counts: MemberCounts;
  /** Other nodes of the map, at most 64: first those in trouble, then the alive, then the unknown. */
  readonly members: readonly ReportedMember[];
  /** The reporting node itself, and from the speaker the next up to 200 of the others of whom anything is known. */
  readonly seen: readonly SeenMember[];
  /** The agent's version. */
  readonly version: string;
}

/** Returns the words for a card that runs below a gigabit, as it does on a cable with a broken wire; undefined for any other. */
export function slowLink({ linkSpeed }: Pick<AgentReport, 'linkSpeed'>): string | undefined {
  return linkSpeed !== undefined && linkSpeed < 1000 ? `network at only ${linkSpeed} Mbit/s` : undefined;
}

/** Copies the fields of a report. Throws `WireError` `shape`; fields that no report has are left out. */
export function readReport(value: unknown): AgentReport {
  const from = fields(value, 'the report');
  const memory = fields(from.get('memory'), 'memory');
  const total = whole(memory, 'total');
  const counts = fields(from.get('counts'), 'counts');
  const count = (state: MemberState) => whole(counts, state, 0, nodeIdMax);
  return {
    name: word(from, 'name', /^[a-zA-Z0-9][\w.-]{0,252}$/),
    id: whole(from, 'id', 1, nodeIdMax),
    incarnation: whole(from, 'incarnation'),
    stage: oneOf(from, 'stage', stages),
    system: word(from, 'system', /^[a-z-]{1,32}$/),
    uptime: amount(from, 'uptime'),
    load: amount(from, 'load', 2 ** 32),
    cpus: whole(from, 'cpus', 1, cpusMax),
    memory: { total, available: whole(memory, 'available', 0, total) },
    counts: { unknown: count('unknown'), alive: count('alive'), suspect: count('suspect'), dead: count('dead'), left: count('left') },
    members: list(from, 'members', reportedMembersMax, readMember),
    seen: list(from, 'seen', seenMax, readSeen),
    version: word(from, 'version', versionForm),
    ...present({ failedUnits: perhaps(from, 'failedUnits', readUnits), takesJobs: perhaps(from, 'takesJobs', flag) }),
    ...present({ linkSpeed: perhaps(from, 'linkSpeed', whole) }),
    ...present({ people: perhaps(from, 'people', (all, name) => wholes(all, name, peopleMax, 0, 2 ** 32)) }),
    ...present({ hardware: perhaps(from, 'hardware', (all, name) => readHardware(all.get(name))) }),
    ...present({ instructions: perhaps(from, 'instructions', (all, name) => choicesIn(texts(all, name, instructionsMax))) }),
    ...present({ jobs: perhaps(from, 'jobs', (all, name) => list(all, name, reportedJobsMax, readReported)) }),
  };
}

function readUnits(from: Fields, name: string): readonly string[] {
  return list(from, name, failedUnitsMax, (unit) => word(new Map([[name, unit]]), name, unitForm));
}

function readMember(value: unknown): ReportedMember {
  const from = fields(value, 'a member');
  const age = perhaps(from, 'age', amount);
  const member = { id: whole(from, 'id', 1, nodeIdMax), state: oneOf(from, 'state', memberStates) };
  return age === undefined ? member : { ...member, age };
}

function readSeen(value: unknown): SeenMember {
  const from = fields(value, 'a member');
  return { id: whole(from, 'id', 1, nodeIdMax), state: oneOf(from, 'state', memberStates), age: amount(from, 'age'), facts: readFacts(from.get('facts')) };
}
