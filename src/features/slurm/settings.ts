// The `batch` setting in farm.yaml, with the batch queue and its node policies, and `login_node` of a profile.

import * as z from 'zod';
import { FarmError } from '../../base/errors.ts';
import { hmac } from '../../base/secrets.ts';
import type { Farm, Node } from '../../config/farm.ts';
import { defineSettings } from '../../config/feature-settings.ts';
import { parseDuration } from '../../config/quantities.ts';
import { openTrust, trustOf } from '../../config/trust.ts';
import { withSlurm } from './recipe.ts';

export interface BatchSetting {
  /** Seconds without a job after which a node is shut down; undefined if nodes stay on. */
  readonly sleepSeconds: number | undefined;
  /** Requeue a node's jobs when a user logs in. */
  readonly givesWay: boolean;
  /** Users may ssh only to login nodes, and to nodes on which they have a job. */
  readonly sshNeedsJob: boolean;
}

declare module '../../config/farm.ts' {
  interface Farm {
    /** Undefined if the farm has no batch queue. */
    readonly batch: BatchSetting | undefined;
  }
  interface Profile {
    /** Present if users submit jobs on these nodes, but none runs there. */
    readonly isLoginNode?: true;
  }
}

const invalidTimeMessage = 'expected a time from 1s to 365d, such as 30m';
const sleepSchema = z
  .union([z.string(), z.number()], { error: invalidTimeMessage })
  .transform((value) => parseDuration(value) ?? 0)
  .refine((seconds) => seconds >= 1 && seconds <= 365 * 86_400, invalidTimeMessage);

const batchObjectSchema = z.strictObject({
  queue: z.literal('slurm', 'expected slurm').meta({ public: true }),
  sleep_after: sleepSchema.optional().meta({ public: true }),
  give_way: z.boolean().default(false).meta({ public: true }),
  ssh_needs_job: z.boolean().default(false).meta({ public: true }),
});

/** `slurm`, or `{ queue: slurm, sleep_after: 30m }`. */
const batchSchema = z
  .preprocess((value) => (typeof value === 'object' ? value : { queue: value }), batchObjectSchema)
  .meta({ shortForm: { enum: ['slurm'] } })
  .transform(
    (text): BatchSetting => ({
      sleepSeconds: text.sleep_after,
      givesWay: text.give_way,
      sshNeedsJob: text.ssh_needs_job,
    }),
  );

export const settings = defineSettings({
  keys: { batch: batchSchema.optional().meta({ public: true }) },
  profileKeys: { login_node: z.boolean().optional().meta({ public: true }) },
  maps: { batch: batchObjectSchema },
  toFarm: ({ batch }) => ({ batch }),
  toProfile: ({ login_node: isLoginNode }) => (isLoginNode === true ? { isLoginNode } : {}),
  check: ({ batch }, farm) =>
    batch === undefined
      ? []
      : trustOf(farm).refuse(
          'batch',
          'Slurm gives all nodes the same munge key, so root on one node would be root on all',
        ),
  templateValues: (farm, secret) => (hasQueue(farm) ? { batch: queueValues(farm, secret) } : {}),
  lostNodeWarnings: async ({ batch, directory }, lost) =>
    batch === undefined ? [] : (await import('./lost-nodes.ts')).lostNodeWarnings(directory, lost),
  startupValues: (farm) => ({ batch: hasQueue(farm) }),
  completeRecipe: (recipe, { batch }) => (batch === undefined ? recipe : withSlurm(recipe)),
});

/** A running server may still apply another trust policy than farm.yaml has. Its nodes get no munge key yet. */
function hasQueue({ batch, trust }: Farm): boolean {
  return batch !== undefined && trust === openTrust.name;
}

function queueValues({ batch, profiles }: Farm, secret: Buffer): object {
  // Every profile has an entry, because a template's `lookup` refuses a missing one.
  const loginProfiles = Object.fromEntries(profiles.map(({ name, isLoginNode = false }) => [name, isLoginNode]));
  return { mungeKey: mungeKey(secret), sshNeedsJob: batch?.sshNeedsJob, loginProfiles };
}

export function takesJobs({ profile }: Node): boolean {
  return profile.isLoginNode !== true;
}

/** Returns the key that authenticates Slurm's messages. `secret` is state/key. */
export function mungeKey(secret: Buffer): string {
  return hmac(secret, 'munge').toString('hex');
}

/** Throws `batch.off` for a farm without a queue. */
export function requireBatch({ batch }: { readonly batch: BatchSetting | undefined }): BatchSetting {
  if (batch !== undefined) return batch;
  throw new FarmError(
    'batch.off',
    'this farm has no batch queue',
    'write `batch: slurm` into farm.yaml; for the setup, see: farm docs jobs/slurm',
  );
}
