// The file `checkpoint.json` beside a checkpoint's images: all that another node needs to restore the job.
// The agent that makes the checkpoint writes the file, and agents of other nodes read it.

import { fields, malformed, whole } from '../../base/fields.ts';
import { type JobSpec, readSpec } from '../messages/job-spec.ts';
import { readLuggage, readPositions, readVersions } from '../messages/luggage.ts';
import { inner, shape, wholeIn } from '../messages/shapes.ts';

const readFields = shape({
  /** Number of the checkpoint: 1 for the first of a job, and then upwards. */
  number: wholeIn(1),
  spec: inner(readSpec),
  /** Positions of the job's streams at that moment; the home has had all that the job had written. */
  positions: inner(readPositions),
  luggage: inner(readLuggage),
  /** Id of the node that made the checkpoint, and that node's kernel, criu and processor. */
  node: wholeIn(1),
  versions: inner(readVersions),
  /** Time of the checkpoint, in milliseconds since the epoch. */
  at: whole,
  /** Size of all files of the checkpoint. */
  bytes: whole,
});
export type Checkpoint = ReturnType<typeof readFields>;

/** Version of this file's contents. */
const format = 1;

/** Throws `WireError` `shape`. */
export function readCheckpoint(value: unknown): Checkpoint {
  if (fields(value, 'a checkpoint').get('format') !== format) throw malformed('format', `not ${format}`);
  return readFields(value);
}

export function checkpointText(checkpoint: Checkpoint): string {
  return `${JSON.stringify({ format, ...checkpoint }, undefined, 1)}\n`;
}

/** Returns the name under which a job's checkpoints are kept: the id that the job had first, whatever its home is now. */
export function keyOf({ id, origin }: Pick<JobSpec, 'id' | 'origin'>): string {
  return origin ?? id;
}
