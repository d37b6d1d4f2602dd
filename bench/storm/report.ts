// Formats the results as a Markdown table with a column for each side.
import { stages } from './pc.ts';
import type { Storm } from './storm.ts';
import { sum } from './usage.ts';

export interface SideResult {
  /** One PC alone, whose bytes the further PCs are counted from. */
  readonly single: Storm;
  readonly storm: Storm;
}

const seconds = (value: number | undefined): string => (value === undefined ? '-' : `${value.toFixed(1)} s`);
const megabytes = (bytes: number): string => `${(bytes / 1e6).toFixed(1)} MB`;
const percent = (share: number): string => `${Math.round(share * 100)} %`;

/** Returns when the PCs reached a stage, in ascending order. */
function secondsTo(stage: (typeof stages)[number], { boots, startedAt }: Storm): number[] {
  const times = boots.flatMap(({ pc }) => pc.reached.get(stage) ?? []);
  return times.map((time) => (time - startedAt) / 1000).sort((a, b) => a - b);
}

function reasonsToGiveUp({ boots }: Storm): string[] {
  return boots.flatMap(({ outcome }) => (outcome.kind === 'gave up' ? [outcome.reason] : []));
}

function column({ single, storm }: SideResult, scale: number, bitsPerSecond: number): Map<string, string> {
  const { boots, serverBytes } = storm;
  const last = secondsTo('up', storm).at(-1);
  const median = (times: readonly number[]): string => seconds(times[Math.floor(times.length / 2)]);
  const retries = (['dhcp', 'tftp', 'http'] as const).map((name) => sum(boots.map(({ pc }) => pc.retries[name])));
  const off = boots.flatMap(({ outcome }) => (outcome.kind === 'switched off' ? [outcome] : []));
  const gaveUp = reasonsToGiveUp(storm).length;
  const furtherBytes = ((serverBytes - single.serverBytes) * scale) / (boots.length - 1);
  const rows = new Map([
    ['last PC up', seconds(last)],
    ...stages.map((stage) => [`median: ${stage}`, median(secondsTo(stage, storm))] as const),
    ['gave up', String(gaveUp)],
    ['retries: DHCP, TFTP, HTTP', retries.join(', ')],
    ['one PC alone', seconds(secondsTo('up', single).at(-1))],
    ['from the server, one PC alone', megabytes(single.serverBytes * scale)],
    ['from the server, each further PC', gaveUp > 0 ? '-' : megabytes(furtherBytes)],
    ["server's port busy", last === undefined ? '-' : percent((serverBytes * 8) / bitsPerSecond / last)],
    ["server's PSS, peak", megabytes(storm.peakPssBytes)],
    ["this machine's CPUs busy", percent(storm.cpuShare)],
    ["simulator's share of one CPU", percent(storm.simulatorShare)],
    ['recorded calls without a file', String(Math.max(...boots.map(({ pc }) => pc.skippedCalls)))],
  ]);
  if (storm.lies === undefined) return rows;
  rows.set('switched off (in mid-download)', `${off.length} (${off.filter((each) => each.midDownload).length})`);
  return rows.set('requests to the lying peer', String(storm.lies));
}

/** Bytes are multiplied by `scale`, so that they stand for a full-sized boot. */
export function table(results: readonly SideResult[], scale: number, bitsPerSecond: number): string {
  const columns = results.map((result) => column(result, scale, bitsPerSecond));
  const names = new Set(columns.flatMap((each) => [...each.keys()]));
  const rows = [
    ['', ...results.map(({ storm }) => storm.side)],
    ['---', ...results.map(() => '---:')],
    ...[...names].map((name) => [name, ...columns.map((each) => each.get(name) ?? '-')]),
  ];
  return rows.map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}

/** Returns a line for each reason why PCs gave up, and one if a fault had no effect. */
export function problems(storm: Storm): string[] {
  const counts = new Map<string, number>();
  for (const reason of reasonsToGiveUp(storm)) counts.set(reason, (counts.get(reason) ?? 0) + 1);
  const lines = [...counts].map(([reason, count]) => `${count} of ${storm.boots.length} PCs gave up: ${reason}`);
  if (storm.lies === 0) lines.push('no PC asked the lying peer');
  return lines.map((line) => `${storm.side}: ${line}`);
}
