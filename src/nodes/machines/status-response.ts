// Declares the server's status response. Imports are kept small because `farm status` loads this file.
import * as z from 'zod/mini';
import {
  anyList,
  anyText,
  flag,
  integer,
  nonNegative,
  object,
  objectParser,
  optional,
  recordOf,
  text,
} from '../../base/json/schemas.ts';
import { readFacts, readHardware, readLackingDevice } from '../../cluster/messages/server/facts.ts';
import type { SeenMachine } from './observed.ts';

const bootStages = ['seen', 'dhcp', 'loader', 'menu', 'kernel', 'root', 'agent', 'up', 'leaving', 'failed'] as const;

/** The part of an agent's report that the status shows. */
const readAgent = objectParser(() => ({
  hostname: text,
  id: integer,
  load: nonNegative,
  cpus: integer,
  memory: object({ total: nonNegative, available: nonNegative }),
  uptime: nonNegative,
  system: text,
  version: text,
  /** Agents work together only if these numbers are equal. */
  protocol: optional(integer),
  /** The version of the image that the node runs. */
  image: optional(text),
  counts: object({ unknown: integer, alive: integer, suspect: integer, dead: integer, left: integer }),
  takesJobs: optional(flag),
  lacksCriu: optional(flag),
  linkSpeed: optional(integer),
  hardware: optional(readHardware.schema),
  /** Number of logged-in users. */
  loggedIn: optional(integer),
  /** Read this with `usesOf`, which also answers for a node that does not report. */
  uses: optional(anyList(text)),
  failedUnits: optional(anyList(text)),
  missingMounts: optional(anyList(text)),
  lackingDevices: optional(anyList(readLackingDevice.schema)),
}));
export type AgentSummary = ReturnType<typeof readAgent>;

const readMemberReport = objectParser(() => ({
  state: z.enum(['unknown', 'alive', 'suspect', 'dead', 'left']),
  /** Time at which the node sent these facts, in milliseconds since the epoch. */
  saidAt: nonNegative,
  facts: readFacts.schema,
}));
export type MemberReport = ReturnType<typeof readMemberReport>;

const readProblem = objectParser(() => ({
  /** Why a boot is stuck; docs/troubleshooting.md lists the causes. Absent from other problems. */
  cause: optional(text),
  reason: text,
  hint: optional(text),
}));
export type Problem = ReturnType<typeof readProblem>;

/** The `check` of the problems of running nodes that a change of farm.yaml has disrupted. */
export const disruptionCheck = 'running nodes';

/** The `check` of the problems of PCs that boot with an address that is no node's. */
export const unknownClientCheck = 'unknown PCs';

const readReservation = objectParser(() => ({
  /** The start, on the server's steady clock. It also identifies the reservation. */
  since: nonNegative,
  /** Completes "the node", as in `restarts with a new image`. */
  reason: text,
  /** True once the node has been told to restart. */
  isRestarting: optional(flag),
}));

const readNextBoot = objectParser(() => ({
  /** `default`, or the boot action that takes the place of a normal boot. */
  action: text,
  /** Absent if the node's image is not built. */
  version: optional(text),
  isTrial: flag,
  /** Clauses for people. The first one says why the node gets this version or action. */
  why: anyList(anyText),
}));
export type NextBoot = ReturnType<typeof readNextBoot>;

/** The status of one node. Times are in milliseconds since the epoch. */
const readNode = objectParser(() => ({
  name: text,
  id: integer,
  /** The configured MAC address, or else the one last seen. */
  mac: optional(text),
  address: text,
  /** `off` if the node was never seen, `silent` if its agent has stopped reporting, or the stage of its boot. */
  stage: z.enum(['off', 'silent', ...bootStages]),
  detail: optional(text),
  /** With the stage `leaving`: the node has not shut down, but its BMC says that it is off. */
  hasLostPower: optional(flag),
  since: optional(nonNegative),
  lastSeen: optional(nonNegative),
  bootedAt: optional(nonNegative),
  /** Time at which this boot reached each stage. */
  reached: optional<SeenMachine['reached']>(recordOf(nonNegative)),
  /** True while a download of this node waits in the server's queue. */
  waiting: optional(flag),
  agent: optional(readAgent.schema),
  /** The version that the node would boot now, if it runs another. */
  nextImage: optional(text),
  /** Absent if no server runs. */
  nextBoot: optional(readNextBoot.schema),
  /** Set while a feature needs the node for itself. It then gets no batch jobs, and is not switched off. */
  reserved: optional(readReservation.schema),
  /** Set if the farm has a batch queue. `drained` means that a reserved node has no job, and gets none. */
  queue: optional(z.enum(['open', 'drained'])),
  /** True within and just before the node's opening hours, when it stays on even if it is idle; otherwise false. */
  keptOn: optional(flag),
  /** True if the batch queue switches the node off when it is idle, so that nothing else should. */
  sleepsByQueue: optional(flag),
  /** This node's gossip state. */
  cluster: optional(readMemberReport.schema),
  /** A problem that the server or a feature has found. It is shown instead of those that follow from the stage. */
  problem: optional(readProblem.schema),
}));
/** An interface, so that a feature can add its fields. */
export interface NodeStatus extends ReturnType<typeof readNode> {}

/** Returns true if the node's next boot needs an image that is not built. */
export function lacksImage({ nextBoot }: NodeStatus): boolean {
  return nextBoot !== undefined && nextBoot.version === undefined && nextBoot.action !== 'local';
}

const readUnknownMachine = objectParser(() => ({ mac: text, detail: optional(text), lastSeen: nonNegative }));

/** Numbers of nodes. */
const readProgress = objectParser(() => ({
  up: integer,
  /** The stages that have nodes, in boot order. */
  booting: anyList(object({ stage: text, count: integer })),
  /** Nodes that wait in the server's download queue. They are also counted at their stages. */
  waiting: integer,
}));
export type RoomProgress = ReturnType<typeof readProgress>;

/** Nodes whose CPUs have the same instructions, which are named as in /proc/cpuinfo. */
const readCpuKind = objectParser(() => ({ nodes: anyList(text), flags: anyList(text) }));
export type CpuKind = ReturnType<typeof readCpuKind>;

/** Throws `WireError` `shape`. */
export const readStatus = objectParser(() => ({
  farm: text,
  serving: flag,
  nodes: anyList(readNode.schema),
  /** Unregistered DHCP clients, most recent first. */
  unknown: anyList(readUnknownMachine.schema),
  /** Absent if no server runs. */
  progress: optional(readProgress.schema),
  /** Absent until a node that takes jobs has reported. */
  cpuKinds: optional(anyList(readCpuKind.schema)),
  /** The name of the trust policy that the running server applies. */
  trust: optional(text),
  /** The running server's version of farm. */
  version: optional(text),
}));
