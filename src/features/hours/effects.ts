// All that the opening hours do to the disk and to nodes, so that the timekeeper can also drive a simulated farm.
import type { Node } from '../../config/farm.ts';
import { runInWorker } from '../../host/workers/run-in-worker.ts';
import { observeNode } from '../../nodes/jobs/observed-node.ts';
import { powerIfIdle } from '../../nodes/jobs/power-if-idle.ts';
import type { NodeStatus } from '../../nodes/machines/status-response.ts';
import type { LiveFarm } from '../../overlays/live.ts';
import { type PowerResult, runPowerCommand } from '../../power/power.ts';
import { CalendarFiles } from './calendar-files.ts';
import { type Openings, readOpenings, storeOpenings } from './stored-openings.ts';
import { SystemZones } from './time-zone.ts';

export interface HoursEffects {
  readonly zones: Pick<SystemZones, 'at'>;
  readonly calendars: Pick<CalendarFiles, 'at'>;
  read(): Openings;
  write(openings: Openings): Promise<unknown>;
  wake(nodes: ReadonlyMap<Node, NodeStatus>, signal: AbortSignal): Promise<readonly PowerResult[]>;
  /** Returns the uses that keep the node running, or none if it goes off. */
  switchOffIfIdle(node: Node, status: NodeStatus): Promise<readonly string[]>;
}

export function effectsOn(live: LiveFarm): HoursEffects {
  const { directory } = live;
  const access = () => ({ key: live.key, trust: live.published.farm.trust });
  return {
    zones: new SystemZones(),
    calendars: new CalendarFiles((request) => runInWorker('readCalendar', request)),
    read: () => readOpenings(directory),
    write: (openings) => storeOpenings(directory, openings),
    wake: (nodes, signal) =>
      runPowerCommand([...nodes.keys()], 'on', directory, (node) => observeNode(node, nodes.get(node), access), {
        signal,
      }),
    switchOffIfIdle: (node, status) => powerIfIdle(node, status, access(), 'poweroff'),
  };
}
