// Writes the measurements of a lab as a Markdown table.

/** Command prefix for each start method. An ordinary program must be adopted. */
export const ways = { plain: '', mosrun: 'mosrun --self-contained', placed: 'mosrun -b' } as const;
export type Way = keyof typeof ways;

/** One run of all jobs. */
export interface JobsRun {
  readonly way: Way;
  /** From the first job's start to the last job's end. */
  readonly seconds: number;
  /** `from` is a node name, `to` a node id. `total` and `frozen` are migration and freeze times in ms. */
  readonly moves: readonly {
    readonly from: string;
    readonly to: number;
    readonly total: number;
    readonly frozen: number;
  }[];
  readonly failedMoves: number;
}

export interface BalanceRow {
  /** The number of nodes that shared the jobs. */
  readonly size: number;
  readonly jobs: number;
  /** The number of rounds that each job computed. */
  readonly rounds: number;
  /** Node speeds under full load before and after the runs, relative to the first node running alone. */
  readonly before: readonly number[];
  readonly after: readonly number[];
  /** Seconds. */
  readonly ideal: number;
  readonly runs: readonly JobsRun[];
}

const head = [
  'nodes',
  'as fast as',
  'started by',
  'ideal, s',
  'took, s',
  'over the ideal',
  'moves',
  'a move, s',
  'stood still, s',
];

export function labTable(rows: readonly BalanceRow[]): string {
  const cells = rows.flatMap(({ size, before, after, ideal, runs }) =>
    runs.map(({ way, seconds, moves }) => [
      size,
      (sum([...before, ...after]) / 2).toFixed(2),
      way === 'plain' ? 'the shell' : `\`${ways[way]}\``,
      ideal.toFixed(0),
      seconds.toFixed(0),
      over(seconds, ideal),
      moves.length,
      median(moves.map(({ total }) => total)),
      median(moves.map(({ frozen }) => frozen)),
    ]),
  );
  return [head, head.map(() => '---:'), ...cells].map((line) => `| ${line.join(' | ')} |\n`).join('');
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

function over(value: number, best: number): string {
  const tenths = Math.round(1000 * (value / best - 1));
  return `${tenths < 0 ? '' : '+'}${(tenths / 10).toFixed(1)} %`;
}

/** Returns the median in seconds. */
function median(milliseconds: readonly number[]): string {
  const sorted = [...milliseconds].sort((a, b) => a - b);
  const middle = sorted[Math.floor(sorted.length / 2)];
  return middle === undefined ? '' : (middle / 1000).toFixed(1);
}
