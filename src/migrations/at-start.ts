// All that a starting server converts, once it holds the farm's lock.
import { errorMessage, hasCode } from '../base/errors.ts';
import { trustInForce } from '../config/trust-in-force.ts';
import type { LiveFarmOptions } from '../overlays/live.ts';
import { trustOfBootedNodes } from './1-trust-in-force.ts';
import { removeEndedLinkLocks } from './link-locks.ts';
import { migrate } from './migrate.ts';
import { convertTrees } from './trees/convert-tree.ts';

/** A full disk must not keep the nodes from their roots, so the steps that it refuses wait for the next start. */
export function convertAtStart(options: LiveFarmOptions): Pick<LiveFarmOptions, 'unrecordedTrust'> {
  const { directory, log } = options;
  let unrecordedTrust: string | undefined;
  try {
    migrate(directory);
  } catch (error) {
    if (!hasCode(error, ['ENOSPC', 'EDQUOT'])) throw error;
    const hint = 'make room on the disk of state/; the next start finishes the conversion';
    log('error', 'format.unconverted', { error: errorMessage(error), hint });
    if (trustInForce(directory) === undefined) unrecordedTrust = trustOfBootedNodes(directory);
  }
  removeEndedLinkLocks(directory);
  convertTrees(directory, options, log);
  return { unrecordedTrust };
}
