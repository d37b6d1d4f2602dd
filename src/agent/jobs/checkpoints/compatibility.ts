// Decides whether this node can restore a checkpoint.

import type { Checkpoint } from '../../../cluster/formats/checkpoint.ts';
import type { Versions } from '../../../cluster/messages/luggage.ts';
import { mismatch } from '../job/versions.ts';

/**
 * Returns the reason why this node cannot restore the job; undefined if it can. A job with another home than before gets the files of that home, and if
 * these are of another image, its programs are not those that it has in memory.
 */
export function cannotRestore(here: Versions, { spec, versions }: Pick<Checkpoint, 'spec' | 'versions'>, home: number): string | undefined {
  const other = mismatch(here, spec.portable ? { ...versions, features: [] } : versions);
  if (other !== undefined || home === spec.home || here.image === spec.image) return other;
  return `its home had booted ${spec.image === '' ? 'no image of the farm' : spec.image}, this node ${here.image === '' ? 'none' : here.image}`;
}
