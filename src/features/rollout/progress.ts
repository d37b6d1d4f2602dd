// Describes a roll-out for commands, doctor and the web UI. Pure.
import * as z from 'zod';
import { describeUses } from '../../nodes/machines/use.ts';
import { placeOf } from './batches.ts';
import { failureSchema, imageOf, type NodeView, type Rollout, stateSchema, type Turn, turnOf } from './rollout.ts';

const nodeProgressSchema = z.object({
  name: z.string(),
  state: z.enum(['waiting', 'restarting', 'passed', 'failed', 'off', 'skipped']),
  reason: z.string().optional(),
});
export type NodeProgress = z.infer<typeof nodeProgressSchema>;

/** The JSON of `farm rollout status`. */
export const progressSchema = z.object({
  image: z.string(),
  /** `NAME/VERSION`, as is `current`. */
  version: z.string(),
  current: z.string().optional(),
  state: stateSchema,
  startedAt: z.number(),
  failure: failureSchema.optional(),
  cancelReason: z.string().optional(),
  /** Says why the server cannot go on. It keeps trying. */
  obstacle: z.string().optional(),
  nodes: z.array(nodeProgressSchema),
});
export type Progress = z.infer<typeof progressSchema>;

declare module '../../nodes/machines/status.ts' {
  interface FarmStatus {
    /** The roll-outs that are running or have stopped. Absent if there is none, or no server runs. */
    readonly rollouts?: readonly Progress[];
  }
}

/** Without `views`, or once the roll-out has ended, only the nodes that it has restarted or left out are listed. */
export function progressOf(rollout: Rollout, current: string | undefined, views?: readonly NodeView[]): Progress {
  const { version, state, startedAt, failure, cancelReason, turns, leftOut } = rollout;
  const nodes =
    state === 'running' && views !== undefined
      ? views.map((view) => nodeProgress(rollout, view))
      : [...turns.flatMap(recordedProgress), ...leftOut.map(leftOutProgress)];
  return { image: imageOf(version), version, current, state, startedAt, failure, cancelReason, nodes };
}

function recordedProgress({ node: name, step }: Turn): readonly NodeProgress[] {
  return step === 'waiting' || step === 'draining' ? [] : [{ name, state: step }];
}

function leftOutProgress({ node: name, reason }: Rollout['leftOut'][number]): NodeProgress {
  return reason === undefined ? { name, state: 'off' } : { name, state: 'skipped', reason };
}

function nodeProgress(rollout: Rollout, view: NodeView): NodeProgress {
  const { name } = view;
  const place = placeOf(rollout, view);
  switch (place.kind) {
    case 'due':
      return { name, state: 'waiting', reason: waitingReason(view, turnOf(rollout, name)) };
    case 'awaited':
      return { name, state: 'waiting', reason: place.reason };
    case 'restarting':
      return { name, state: 'restarting', reason: restartingReason(rollout, view) };
    case 'skipped':
      return { name, state: 'skipped', reason: place.reason };
    default:
      return { name, state: place.kind };
  }
}

function waitingReason({ uses }: NodeView, turn: Turn | undefined): string | undefined {
  if (uses.length > 0) return describeUses(uses);
  return turn?.step === 'draining' ? 'Slurm must drain it first' : undefined;
}

function restartingReason(rollout: Rollout, { name, presence, running, trial }: NodeView): string | undefined {
  const isNewBoot = running === rollout.version && turnOf(rollout, name)?.askedAtUptime === undefined;
  if (presence === 'up' && isNewBoot) return 'it is up, and farm watches its units for a minute';
  const lastFailure = trial?.state === 'pending' ? trial.failures.at(-1) : undefined;
  return lastFailure === undefined ? undefined : `it tries again after a failed boot: ${lastFailure}`;
}
