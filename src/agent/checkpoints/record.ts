// The file `checkpoint.json` beside a checkpoint's images: all that another node needs to restore the job.
// The agent that makes the checkpoint writes the file, and agents of other nodes read it.
import { fields, malformed, whole } from '../../base/fields.ts';
import { mismatch } from '../job/versions.ts';
import { type JobSpec, readSpec } from '../messages/job-spec.ts';
import { type Luggage, readLuggage, readPositions, readVersions, type StreamPositions, type Versions } from '../messages/luggage.ts';

export interface Checkpoint {
  /** Number of the checkpoint: 1 for the first of a job, and then upwards. */
  readonly number: number;
  readonly spec: JobSpec;
  /** Positions of the job's streams at that moment; the home has had all that the job had written. */
  readonly positions: StreamPositions;
  readonly luggage: Luggage;
  /** Id of the node that made the checkpoint; `versions`: that node's kernel, criu and processor. */
  readonly node: number;
  readonly versions: Versions;
  /** Time of the checkpoint, in milliseconds since the epoch. */
  readonly at: number;
  /** Size of all files of the checkpoint. */
  readonly bytes: number;
}

/** Throws `WireError` `shape`. */
export function readCheckpoint(value: unknown): Checkpoint {
  const from = fields(value, 'a checkpoint');
  const positions = readPositions(from.get('positions'));
  if (from.get('format') !== format) throw malformed('format', `not ${format}`);
  return {
    number: whole(from, 'number', 1),
    spec: readSpec(from.get('spec')),
    positions,
    luggage: readLuggage(from.get('luggage')),
    node: whole(from, 'node', 1),
    versions: readVersions(from, 'versions'),
    at: whole(from, 'at'),
    bytes: whole(from, 'bytes'),
  };
}

/** Version of this file's contents. */
const format = 1;

export function checkpointText(checkpoint: Checkpoint): string {
  return `${JSON.stringify({ format, ...checkpoint }, undefined, 1)}\n`;
}

/** Returns the name under which a job's checkpoints are kept: the id that the job had first, whatever its home is now. */
export function keyOf({ id, origin }: Pick<JobSpec, 'id' | 'origin'>): string {
  return origin ?? id;
}

/**
 * Returns the reason why this node cannot restore the job; undefined if it can. A job with another home than before gets the files of that home, and if
 * these are of another image, its programs are not those that it has in memory.
 */
export function cannotRestore(here: Versions, { spec, versions }: Pick<Checkpoint, 'spec' | 'versions'>, home: number): string | undefined {
  const other = mismatch(here, spec.portable ? { ...versions, features: [] } : versions);
  if (other !== undefined || home === spec.home || here.image === spec.image) return other;
  return `its home had booted ${spec.image === '' ? 'no image of the farm' : spec.image}, this node ${here.image === '' ? 'none' : here.image}`;
}
