// Keeps the opening hours while `farm serve` runs.
import type { FeatureServer } from '../../server/feature-server.ts';
import { calendarProblems } from './calendar-files.ts';
import { effectsOn } from './effects.ts';
import { hoursProblems } from './problems.ts';
import { Timekeeper } from './timekeeper.ts';

export const server: FeatureServer = {
  open(context) {
    const timekeeper = new Timekeeper(context, effectsOn(context.live));
    return {
      async start() {
        // Without the agents' reports, every node would seem to be off.
        if (!context.only.includes('http')) return undefined;
        const stop = new AbortController();
        const running = timekeeper.run(stop.signal);
        return {
          name: 'hours',
          sockets: [],
          close() {
            stop.abort();
            return running;
          },
        };
      },
      describe(status) {
        const { times, keepsOn, troubles, calendars } = timekeeper;
        if (times === undefined) return status;
        const problems = [...hoursProblems(troubles), ...calendarProblems(calendars)];
        return {
          ...status,
          hours: times,
          nodes: status.nodes.map((node) =>
            keepsOn.has(node.name) ? { ...node, keptOn: keepsOn.get(node.name) } : node,
          ),
          ...(problems.length > 0 && { problems: [...(status.problems ?? []), ...problems] }),
        };
      },
    };
  },
};
