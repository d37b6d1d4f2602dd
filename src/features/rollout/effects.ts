// All that a roll-out does to the disk and to nodes, so that the runner can also drive a simulated farm.
import type { Node } from '../../config/farm.ts';
import { runInWorker } from '../../host/workers/run-in-worker.ts';
import type { ImageVersion } from '../../image-store/images.ts';
import { powerIfIdle } from '../../nodes/jobs/power-if-idle.ts';
import type { NodeStatus } from '../../nodes/machines/status-response.ts';
import type { LiveFarm } from '../../overlays/live.ts';
import type { Rollout } from './rollout.ts';
import { readRollouts, rolloutsFile } from './store.ts';

export interface RolloutEffects {
  /** Throws `rollout.damaged`. */
  read(): readonly Rollout[];
  write(rollouts: readonly Rollout[]): Promise<unknown>;
  makeCurrent(version: ImageVersion, base: ImageVersion): Promise<unknown>;
  /** Returns the uses that keep the node running, or none if it restarts. */
  restartIfIdle(node: Node, status: NodeStatus): Promise<readonly string[]>;
}

export function effectsOn(live: LiveFarm): RolloutEffects {
  const { directory } = live;
  return {
    read: () => readRollouts(directory),
    write: (rollouts) =>
      runInWorker('replaceFile', { path: rolloutsFile(directory), text: `${JSON.stringify(rollouts)}\n` }),
    makeCurrent: (version, base) => runInWorker('makeRolledOutCurrent', { directory, version, base }),
    restartIfIdle: (node, status) =>
      powerIfIdle(node, status, { key: live.key, trust: live.published.farm.trust }, 'reboot'),
  };
}
