// The record of a roll-out, as it is stored, and the facts about nodes from which the rules decide.
import * as z from 'zod';
import type { ImageVersion } from '../../image-store/images.ts';
import type { TrialOutcome } from '../../nodes/images/next-boot.ts';

export const versionSchema = z.string().regex(/^[a-z0-9][a-z0-9._-]*\/[0-9a-f]{12}$/);

/** A node's part in a roll-out. A node gets one when it is first chosen. */
const turnSchema = z.object({
  node: z.string(),
  step: z.enum(['waiting', 'draining', 'restarting', 'passed', 'failed']),
  /** The start of this step, or of the node's latest try to boot the version, on the steady clock. */
  since: z.number(),
  /** The number of requests to restart after which the node did not run the version. */
  misses: z.number(),
  /** The units that had failed before the restart. */
  knownFailures: z.array(z.string()).readonly(),
  /** The number of the node's failed trials that the roll-out has seen. */
  failedTrials: z.number(),
  /** The node's uptime, in seconds, when it was first seen up on the version. */
  upAtUptime: z.number().optional(),
  /** The uptime of a node that ran the version already when it was asked to restart, until its next boot is seen. */
  askedAtUptime: z.number().optional(),
  /** The error of a node whose system has refused to restart. The node is not asked again. */
  refusal: z.string().optional(),
});
export type Turn = Readonly<z.infer<typeof turnSchema>>;

export const failureSchema = z.object({
  node: z.string(),
  kind: z.enum(['fallback', 'units', 'lost']),
  /** A clause that begins with the node's name. */
  message: z.string(),
});
export type Failure = Readonly<z.infer<typeof failureSchema>>;

export const stateSchema = z.enum(['running', 'done', 'stopped', 'cancelled']);

export const rolloutSchema = z.object({
  version: versionSchema,
  /** The image's current version, as the roll-out last saw it. */
  base: versionSchema,
  state: stateSchema,
  /** The start also identifies the roll-out among those of its image. */
  startedAt: z.number(),
  /** The number of nodes that may still join the current batch. */
  openPlaces: z.number(),
  turns: z.array(turnSchema).readonly(),
  /** The nodes that are never restarted. */
  excluded: z.array(z.string()).readonly(),
  /** The versions with which nodes had passed the unfinished roll-outs that this one has replaced. */
  kept: z.array(z.object({ node: z.string(), version: versionSchema })).readonly(),
  /** The versions of the image's earlier roll-outs that stopped or were cancelled, the latest first. */
  rejected: z.array(versionSchema).readonly().default([]),
  /** The units whose failure has stopped this roll-out or an earlier one, the latest first. */
  blamedUnits: z.array(z.string()).readonly().default([]),
  /** The nodes on which earlier roll-outs have stopped, with their versions. Each must pass before that version goes on. */
  doubts: z
    .array(z.object({ node: z.string(), version: versionSchema }))
    .readonly()
    .default([]),
  /** The units that had failed on each node before an earlier roll-out gave it a version that is not current. */
  baselines: z
    .array(z.object({ node: z.string(), version: versionSchema, knownFailures: z.array(z.string()).readonly() }))
    .readonly()
    .default([]),
  /** The nodes that did not run the version when the roll-out was done. Those that were off have no reason. */
  leftOut: z
    .array(z.object({ node: z.string(), reason: z.string().optional() }))
    .readonly()
    .default([]),
  /** The identities by which the names in this record follow a rename. */
  identities: z.record(z.string(), z.string()).readonly().default({}),
  failure: failureSchema.optional(),
  cancelReason: z.string().optional(),
});
export type Rollout = Readonly<z.infer<typeof rolloutSchema>>;

/** Says what the server knows about one node of the image. */
export interface NodeView {
  readonly name: string;
  readonly profile: string;
  /**
   * A node is `off` only if it has said so, or has never booted, and `leaving` just after it has said so. `coming` means
   * that it is booting, `stuck` that its agent reports a boot that does not finish or an init that does not answer, and
   * `unknown` that it is not heard.
   */
  readonly presence: 'up' | 'stuck' | 'coming' | 'unknown' | 'leaving' | 'off';
  /** The node's stage in `farm status`. */
  readonly stage: string;
  /** The next three fields are from the agent's report, and only valid while the node is up or stuck. */
  readonly running: ImageVersion | undefined;
  readonly uptime: number;
  readonly failedUnits: readonly string[];
  /** The ways in which the node is in use; empty if it is idle. */
  readonly uses: readonly string[];
  /** Says why a roll-out cannot restart this node, however long it waits. */
  readonly exemption: string | undefined;
  /** Says why the node cannot restart for now, although it may be idle. */
  readonly hindrance: string | undefined;
  /** Set if Slurm may start jobs on the node. `drained` means that it has none, and starts none. */
  readonly queue: 'open' | 'drained' | undefined;
  /** The node's trial of the version that is rolled out. */
  readonly trial: TrialOutcome | undefined;
}

/** All that the rules know of the farm at one moment. */
export interface Situation {
  /** The time on the steady clock, as is `servingSince`. */
  readonly now: number;
  /** The time since the roll-out has begun. */
  readonly ageMs: number;
  /** The start of this server. The time before it does not count against any node. */
  readonly servingSince: number;
  readonly current: ImageVersion | undefined;
  /** False if the version that is rolled out has been removed. */
  readonly isStored: boolean;
  /** The nodes of the image, in the order in which they should be tried. */
  readonly nodes: readonly NodeView[];
}

/** The rules look up every node each second, which would take quadratic time in a list. */
const turnIndexes = new WeakMap<Rollout['turns'], ReadonlyMap<string, Turn>>();

export function turnOf({ turns }: Rollout, node: string): Turn | undefined {
  const index = turnIndexes.getOrInsertComputed(turns, () => new Map(turns.map((turn) => [turn.node, turn])));
  return index.get(node);
}

/** Returns the nodes that have failed with the version, and must pass before another node gets it. */
export function doubtedNodes({ version, base, doubts, excluded }: Rollout): readonly string[] {
  if (version === base) return [];
  return doubts.flatMap((doubt) => (doubt.version === version && !excluded.includes(doubt.node) ? doubt.node : []));
}

export function imageOf(version: ImageVersion): string {
  return version.slice(0, version.indexOf('/'));
}
