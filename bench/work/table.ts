// Formats the results of bench:work as a Markdown table.
import type { Run } from './trial.ts';
import type { Workload } from './workloads.ts';

export interface Result {
  readonly workload: Workload;
  readonly alone: Run;
  readonly farm: Run;
  readonly byHand: Run | undefined;
}

const homeMs = (run: Run): number => run.programsMs + run.deputiesMs + run.agentMs;
const percent = (part: number, whole: number): string => ((100 * part) / whole).toFixed(0);

const columns: Readonly<Record<string, (result: Result) => string | number>> = {
  workload: ({ workload }) => workload.name,
  'CPU alone, s': ({ alone }) => (alone.programsMs / 1000).toFixed(0),
  'away, %': ({ farm }) => percent(farm.awayMs, farm.awayMs + homeMs(farm)),
  'home, %': ({ farm, alone }) => percent(homeMs(farm), alone.programsMs),
  'of which deputies': ({ farm, alone }) => percent(farm.deputiesMs, alone.programsMs),
  'and agent': ({ farm, alone }) => percent(farm.agentMs, alone.programsMs),
  'seconds (alone)': ({ farm, alone }) => `${farm.seconds.toFixed(0)} (${alone.seconds.toFixed(0)})`,
  moves: ({ farm }) => farm.events.filter(({ event }) => event === 'adoption.done').length,
  'home by hand, %': ({ byHand, alone, workload }) =>
    byHand === undefined ? '' : `${percent(byHand.programsMs, alone.programsMs)} (${workload.tool})`,
  'why stays ended': ({ farm }) => countReasons(farm.events),
};

export const line = (cells: readonly (string | number)[]): string => `| ${cells.join(' | ')} |`;

export const heading = `${line(Object.keys(columns))}\n${line(Object.keys(columns).map(() => '---'))}`;

export const rowOf = (result: Result): string => line(Object.values(columns).map((cell) => cell(result)));

export function countReasons(events: Run['events']): string {
  const reasons = events
    .filter(({ event }) => event === 'adoption.returned' || event === 'adoption.lost')
    .map(({ reason }) => String(reason));
  return [...new Set(reasons)].map((one) => `${one} (${reasons.filter((each) => each === one).length})`).join('; ');
}
