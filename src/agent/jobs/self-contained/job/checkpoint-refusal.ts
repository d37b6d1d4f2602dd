// Tells why a node makes and restores no checkpoints.
import { FarmError } from '../../../../base/errors.ts';
import type { ThisNode } from '../../node/this-node.ts';
import { sealedJobError } from './sealed.ts';

export function checkpointRefusal({
  seal,
  whyNoCheckpoints,
}: Pick<ThisNode, 'seal' | 'whyNoCheckpoints'>): FarmError | undefined {
  if (seal !== undefined) return sealedJobError();
  if (whyNoCheckpoints === undefined) return undefined;
  return new FarmError('job.immovable', `a job has no checkpoints if ${whyNoCheckpoints}`, 'run it without them');
}
