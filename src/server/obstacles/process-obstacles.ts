// Collects the obstacles of one NFS process, and sends them to `farm serve` when they change.
import { isDeepStrictEqual } from 'node:util';
import { errorMessage } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import type { Obstacle } from '../../config/disks/obstacle.ts';
import { failingDiskObstacles, retestDisks } from './failing-disks.ts';

/** The time between two collections. Collecting reads only memory, unless something is full. */
const collectIntervalMs = 200;
const retestIntervalMs = 2000;

/** Returns a function that stops the reports. */
export function reportObstacles(
  farm: string,
  collect: () => readonly Obstacle[],
  send: (obstacles: readonly Obstacle[]) => void,
  log: Log,
): () => void {
  let sent: readonly Obstacle[] = [];
  let lastError: string | undefined;
  let isRetesting = false;
  const logOnce = (cause: unknown): void => {
    const error = errorMessage(cause);
    if (error !== lastError) log('error', 'disk.unchecked', { error });
    lastError = error;
  };
  const report = (): void => {
    try {
      const obstacles = [...collect(), ...failingDiskObstacles(farm)];
      if (!isDeepStrictEqual(obstacles, sent)) send(obstacles);
      sent = obstacles;
    } catch (error) {
      logOnce(error);
    }
  };
  const retest = async (): Promise<void> => {
    if (isRetesting) return;
    isRetesting = true;
    await retestDisks(farm).catch(logOnce);
    isRetesting = false;
  };
  const timers = [setInterval(report, collectIntervalMs).unref(), setInterval(retest, retestIntervalMs).unref()];
  report();
  return () => timers.forEach(clearInterval);
}
