// Summarises the boots: for each stage the median and the range of each side, and the ratio of farm's time to the peer's.
import { table } from '../../src/cli/text.ts';
import { median } from '../support/median.ts';
import type { Boot, StageSeconds } from './boot-once.ts';
import type { CpuTime } from './cpu-time.ts';
import type { Side } from './sides.ts';
import { stages } from './stages.ts';

interface Figures {
  readonly median: number;
  readonly min: number;
  readonly max: number;
}

interface StageSummary {
  readonly name: string;
  readonly title: string;
  readonly ours: Figures;
  readonly peer: Figures;
  readonly ratio: Omit<Figures, 'min'>;
}

interface Summary {
  readonly machines: number;
  readonly runs: number;
  readonly ours: string;
  readonly peer: string;
  readonly stages: readonly StageSummary[];
  readonly cpuTime: { readonly ours: CpuTime; readonly peer: CpuTime };
  readonly megabytes: readonly { readonly title: string; readonly ours: number; readonly peer: number }[];
}

interface Row {
  readonly name: string;
  readonly title: string;
  readonly of: (seconds: StageSeconds) => number;
}

/**
 * The stages, plus the time from root mount to `up`. That interval compares the NFS servers; earlier stages are mostly
 * firmware.
 */
const rows: readonly Row[] = [
  ...stages.map(({ name, title }) => ({ name, title, of: (seconds: StageSeconds) => seconds[name] ?? Number.NaN })),
  {
    name: 'root-to-up',
    title: 'root mounted to up',
    of: (seconds) => (seconds['up'] ?? Number.NaN) - (seconds['root'] ?? Number.NaN),
  },
];

/** Returns one summary per machine count and peer, pooling all runs of a side. */
export function summarise(boots: readonly Boot[], ours: Side, peers: readonly Side[]): readonly Summary[] {
  const counts = [...new Set(boots.map(({ machines }) => machines))];
  return counts.flatMap((machines) =>
    peers.map((peer): Summary => {
      const of = (side: Side): readonly Boot[] =>
        boots.filter((boot) => boot.side === side.name && boot.machines === machines);
      const figuresOf = (side: Side, row: Row): Figures =>
        figures(of(side).flatMap(({ nodes }) => nodes.map(({ seconds }) => row.of(seconds))));
      const compared = rows.map((row): StageSummary => {
        const own = figuresOf(ours, row);
        const theirs = figuresOf(peer, row);
        return {
          name: row.name,
          title: row.title,
          ours: own,
          peer: theirs,
          ratio: { median: own.median / theirs.median, max: own.max / theirs.max },
        };
      });
      const cpuTime = { ours: meanTime(of(ours)), peer: meanTime(of(peer)) };
      const sent = (side: Side, part: keyof Boot['megabytes']) =>
        figures(of(side).map((boot) => boot.megabytes[part])).median;
      const megabytes = (['nfs', 'all'] as const).map((title) => ({
        title,
        ours: sent(ours, title),
        peer: sent(peer, title),
      }));
      return {
        megabytes,
        machines,
        runs: of(ours).length,
        ours: ours.title,
        peer: peer.title,
        stages: compared,
        cpuTime,
      };
    }),
  );
}

function figures(values: readonly number[]): Figures {
  return { median: median(values), min: Math.min(...values), max: Math.max(...values) };
}

function meanTime(boots: readonly Boot[]): CpuTime {
  const mean = (of: (time: CpuTime) => number): number =>
    boots.reduce((sum, { cpuTime }) => sum + of(cpuTime), 0) / boots.length;
  return {
    servers: mean(({ servers }) => servers),
    machines: mean(({ machines }) => machines),
    others: mean(({ others }) => others),
  };
}

export function summaryText(summaries: readonly Summary[]): string {
  return summaries.map(oneText).join('\n');
}

/** If the last of these differs between sides, the times above are skewed. */
const users: readonly (readonly [keyof CpuTime, string])[] = [
  ['servers', "the side's servers"],
  ['machines', 'the machines (QEMU)'],
  ['others', 'all else on this computer'],
];

function oneText({ machines, runs, ours, peer, stages: compared, cpuTime, megabytes }: Summary): string {
  const head = `${machines} at once, ${runs} ${runs === 1 ? 'run' : 'runs'} a side, seconds from power-on (but the last line), median, fastest and slowest machine`;
  const cells = compared.map((row) => [
    row.title,
    ...[row.ours, row.peer].flatMap((side) => [side.median, side.min, side.max].map((time) => time.toFixed(2))),
    row.ratio.median.toFixed(2),
    row.ratio.max.toFixed(2),
  ]);
  const titles = ['STAGE', 'OURS', 'MIN', 'MAX', 'PEER', 'MIN', 'MAX', 'OURS/PEER', 'MAX'];
  const times = [
    ['PROCESSOR SECONDS OF A BOOT', 'OURS', 'PEER', 'OURS/PEER'],
    ...users.map(([name, title]) => {
      const own = cpuTime.ours[name];
      const theirs = cpuTime.peer[name];
      return [title, own.toFixed(1), theirs.toFixed(1), (own / theirs).toFixed(2)];
    }),
  ];
  const sent = [
    ['MB SENT TO A MACHINE', 'OURS', 'PEER'],
    ...megabytes.map((row) => [row.title, row.ours.toFixed(1), row.peer.toFixed(1)]),
  ];
  return `${head}\n  ours: ${ours}\n  peer: ${peer}\n${table([titles, ...cells])}${table(times)}${table(sent)}`;
}
