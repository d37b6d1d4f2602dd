// Tells why a node makes and restores no checkpoints.
import { FarmError } from '../../../../base/errors.ts';
import type { ThisNode } from '../../node/this-node.ts';

export function checkpointRefusal({ trust, criuError, whyNoCheckpoints }: ThisNode): FarmError | undefined {
  const blocker = trust.selfContainedBlocker;
  if (blocker !== undefined) return new FarmError('sealed.refused', blocker.message, blocker.remedy);
  if (criuError !== undefined) return criuError;
  if (whyNoCheckpoints === undefined) return undefined;
  return new FarmError('job.immovable', `a job has no checkpoints if ${whyNoCheckpoints}`, 'run it without them');
}
