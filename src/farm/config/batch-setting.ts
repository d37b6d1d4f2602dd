// The `batch` setting in farm.yaml: the batch queue and its node policies.
import * as z from 'zod';
import { FarmError } from '../../base/errors.ts';
import { parseDuration } from './quantities.ts';

export interface BatchSetting {
  /** Seconds without a job after which a node is shut down; undefined if nodes stay on. */
  readonly sleepSeconds: number | undefined;
  /** Requeue a node's jobs when a user logs in. */
  readonly givesWay: boolean;
}

const invalidTimeMessage = 'expected a time from 1s to 365d, such as 30m';
const sleepSchema = z
  .union([z.string(), z.number()], { error: invalidTimeMessage })
  .transform((value) => parseDuration(value) ?? 0)
  .refine((seconds) => seconds >= 1 && seconds <= 365 * 86_400, invalidTimeMessage);

export const batchObjectSchema = z.strictObject({
  queue: z.literal('slurm', 'expected slurm'),
  sleep_after: sleepSchema.optional(),
  give_way: z.boolean().default(false),
});

/** `slurm`, or `{ queue: slurm, sleep_after: 30m }`. */
export const batchSchema = z
  .preprocess((value) => (typeof value === 'object' ? value : { queue: value }), batchObjectSchema)
  .transform(({ sleep_after: sleepSeconds, give_way: givesWay }): BatchSetting => ({ sleepSeconds, givesWay }));

/** Throws `batch.off` for a farm without a queue. */
export function requireBatch({ batch }: { readonly batch: BatchSetting | undefined }): BatchSetting {
  if (batch !== undefined) return batch;
  throw new FarmError(
    'batch.off',
    'this farm has no batch queue',
    'write `batch: slurm` into farm.yaml; docs/jobs/slurm.md has the rest',
  );
}
