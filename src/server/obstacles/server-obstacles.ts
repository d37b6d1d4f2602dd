// Joins the obstacles of the server and its NFS processes, and turns them into problems of the status.
import { errorMessage } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { printable } from '../../base/printable.ts';
import type { Obstacle, ObstacleText } from '../../config/disks/obstacle.ts';
import { foldNames } from '../../config/host-range.ts';
import type { StatusProblem } from '../../nodes/machines/status.ts';
import type { FollowedFarm } from '../../overlays/live.ts';
import { readNoticesAsync } from '../../overlays/managed/notices.ts';

/** Reading the notices of many nodes should take only a twentieth of the time. */
const pauseFactor = 20;
const maxPauseMs = 2000;

/** Only an administrator is told users' names. */
export type Reader = 'administrator' | 'anonymous';

/** A notice can name users and the paths of a node's own files. */
const anonymousNotice: ObstacleText = {
  message: 'its own files need attention',
  hint: 'log in, or run this as root on the server: farm doctor',
};

export class ServerObstacles {
  private readonly live: FollowedFarm;
  private readonly others: () => readonly Obstacle[];
  private readonly log: Log;
  private notices: readonly Obstacle[] = [];
  private reading: Promise<void> | undefined;
  private nextReadingMs = 0;
  private lastError: string | undefined;

  constructor(live: FollowedFarm, others: () => readonly Obstacle[], log: Log) {
    this.live = live;
    this.others = others;
    this.log = log;
  }

  /** Does not wait for a disk, so the notices are those of the last reading. */
  problems(reader: Reader): readonly StatusProblem[] {
    void this.readNotices();
    const all = [...this.others(), ...this.notices];
    return problemsOf(reader === 'administrator' ? all : all.map((each) => ({ ...each, ...each.anonymous })));
  }

  /** Reads the nodes' notices again, unless that was done a moment ago. */
  readNotices(): Promise<void> | undefined {
    if (this.reading !== undefined || performance.now() < this.nextReadingMs) return this.reading;
    const startMs = performance.now();
    this.reading = this.read().finally(() => {
      this.reading = undefined;
      this.nextReadingMs = performance.now() + Math.min(pauseFactor * (performance.now() - startMs), maxPauseMs);
    });
    return this.reading;
  }

  private async read(): Promise<void> {
    const { directory, published } = this.live;
    const notices: Obstacle[] = [];
    try {
      for (const { name: node } of published.farm.nodes)
        for (const { message, hint } of await readNoticesAsync(directory, node))
          notices.push({ check: "nodes' files", node, message, hint, anonymous: anonymousNotice });
      this.notices = notices;
    } catch (cause) {
      const error = errorMessage(cause);
      if (error !== this.lastError) this.log('error', 'disk.unchecked', { error });
      this.lastError = error;
    }
  }
}

/** Lists nodes with the same message together. The hint is that of the first, and serves as an example. */
function problemsOf(obstacles: readonly Obstacle[]): readonly StatusProblem[] {
  const alike = new Map<string, { readonly first: Obstacle; readonly nodes: Set<string> }>();
  for (const obstacle of obstacles) {
    const group = alike.getOrInsertComputed(obstacle.message, () => ({ first: obstacle, nodes: new Set() }));
    if (obstacle.node !== undefined) group.nodes.add(obstacle.node);
  }
  return [...alike.values()].map(({ first: { check, message, hint }, nodes }) => ({
    check,
    reason: printable(nodes.size === 0 ? message : `${foldNames([...nodes])}: ${message}`),
    hint: printable(hint),
    isUrgent: true,
    ...(nodes.size > 0 && { nodes: [...nodes] }),
  }));
}
