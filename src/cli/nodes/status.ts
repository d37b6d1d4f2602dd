// farm status: shows each node's boot stage, address and load, and any machines not in farm.yaml.

import { Command } from 'commander';
import { flagNames } from '../../cluster/entry.ts';
import { loadParts } from '../../config/features.ts';
import { foldNames } from '../../config/host-range.ts';
import { statusFindings } from '../../doctor/status-findings.ts';
import type { Feature } from '../../feature.ts';
import { type FarmStatus, isReporting } from '../../nodes/machines/status.ts';
import type { NodeStatus } from '../../nodes/machines/status-response.ts';
import { fetchStatus } from '../farm-status.ts';
import { farmDirectory } from '../options.ts';
import { report } from '../report.ts';
import { formatDuration, table } from '../text.ts';
import { firstProblemsText, otherProblemsText } from './status-problems.ts';

const mebibyte = 2 ** 20;

type Paragraph = (status: FarmStatus) => string;

export function statusCommand(features: readonly Feature[]): Command {
  return new Command('status')
    .description('show the boot stage, address and load of every node')
    .option('--watch', 'refresh every second (q quits); without a terminal, print one line per change')
    .option('--json', 'output as JSON')
    .action(async (options: { watch?: boolean; json?: boolean }, command: Command) => {
      const directory = farmDirectory(command);
      const ofFeatures = await loadParts(features.map((feature) => feature.statusText));
      const ask = (): Promise<FarmStatus> => statusWithConflicts(directory);
      const status = options.watch === true ? undefined : await ask();
      const paragraphs = [...(await loadConflictsParagraph(status)), ...ofFeatures];
      const text = (each: FarmStatus, now: number): string => statusText(each, now, paragraphs);
      if (status !== undefined) return report(options, status, () => text(status, Date.now()));
      const { watchStatus } = await import('./status-watch.ts');
      return watchStatus({ ask, text, json: options.json === true });
    });
}

/** Without a server, trees are scanned only if something has changed since the last scan. */
async function statusWithConflicts(directory: string): Promise<FarmStatus> {
  const status = await fetchStatus(directory);
  if (status.serving) return status;
  const { conflictSummary } = await import('../../conflicts/commands/find.ts');
  return { ...status, conflicts: await conflictSummary(directory, status.nodes) };
}

/** Most farms have no conflict, and need not load its text. */
async function loadConflictsParagraph(status?: FarmStatus): Promise<readonly Paragraph[]> {
  const { count = 0, unchecked = [] } = status?.conflicts ?? {};
  const isNeedless = status !== undefined && count + unchecked.length === 0;
  return isNeedless ? [] : [(await import('../../conflicts/commands/summary-text.ts')).conflictsParagraph];
}

function statusText(status: FarmStatus, now: number, paragraphs: readonly Paragraph[]): string {
  const findings = statusFindings(status, now);
  const lines = [progressLine(status), firstProblemsText(findings)];
  if (!status.serving) lines.push('farm serve is not running; this is what it saw last.\n\n');
  const [damaged, ...more] = status.damaged ?? [];
  if (damaged !== undefined)
    lines.push(
      `Damaged records were skipped: ${damaged}${more.length > 0 ? ` (and ${more.length} more lines)` : ''}\n\n`,
    );
  if (status.nodes.length === 0) lines.push('No nodes yet. Add one with: farm add-node MAC\n');
  else {
    const rows = status.nodes.map((node) => {
      const { name, id, address, mac = '', stage, lastSeen, detail = '' } = node;
      const shownDetail = node.waiting === true ? `${detail} (waiting for the server)`.trimStart() : detail;
      return [name, String(id), address, mac, stage, ...loadCells(node), age(lastSeen, now), shownDetail];
    });
    lines.push(
      table([['NODE', 'ID', 'ADDRESS', 'MAC', 'STAGE', 'LOAD', 'FREE MB', 'FLAGS', 'LAST SEEN', 'DETAIL'], ...rows]),
    );
  }
  lines.push(otherProblemsText(findings), outdatedText(status), ...paragraphs.map((paragraph) => paragraph(status)));
  if (status.unknown.length > 0) {
    lines.push('\nSeen, but not in this farm:\n');
    lines.push(
      table(
        status.unknown.map(({ mac, detail, lastSeen }) => [
          mac,
          age(lastSeen, now),
          detail ?? '',
          `farm add-node ${mac}`,
        ]),
      ),
    );
  }
  return lines.join('');
}

function outdatedText({ nodes }: FarmStatus): string {
  const outdated = nodes.filter(({ nextImage }) => nextImage !== undefined);
  const byChange = Map.groupBy(
    outdated,
    ({ agent, nextImage, nextBoot }) =>
      `${agent?.image} -> ${nextImage}${nextBoot ? `  (${nextBoot.why.join('; ')})` : ''}`,
  );
  const rows = [...byChange].map(([change, alike]) => [foldNames(alike.map(({ name }) => name)), change]);
  return rows.length === 0 ? '' : `\nThese nodes get another version of their image when they restart:\n${table(rows)}`;
}

/** Sums up a room while several nodes boot. It comes first, since `--watch` cuts a long table. */
export function progressLine({ progress, nodes }: FarmStatus): string {
  if (progress === undefined) return '';
  const stages = progress.booting;
  const booting = stages.reduce((sum, { count }) => sum + count, 0);
  if (booting < 2 && progress.waiting === 0) return '';
  const parts = [`${progress.up} of ${nodes.length} up`];
  if (booting > 0) parts.push(`booting: ${stages.map(({ stage, count }) => `${count} ${stage}`).join(', ')}`);
  if (progress.waiting > 0) parts.push(`${progress.waiting} waiting for the server`);
  return `${parts.join('; ')}\n\n`;
}

/** Returns a node's load (1 = one standard CPU), free and total memory, and administrative flags. */
function loadCells(node: NodeStatus): readonly [string, string, string] {
  const { cluster, agent } = node;
  if (cluster?.state !== 'alive' || !isReporting(node)) return ['-', '-', '-'];
  const { measures, flags } = cluster.facts;
  const limits = [...(agent?.takesJobs === false ? ['nojobs'] : []), ...(agent?.lacksCriu ? ['nocriu'] : [])];
  const flagText = [...flagNames.filter((name) => flags[name]), ...limits].join(',');
  if (measures === undefined) return ['-', '-', flagText];
  const { usable, total } = measures.memory;
  return [
    (measures.load / 100).toFixed(2),
    `${Math.round(usable / mebibyte)}/${Math.round(total / mebibyte)}`,
    flagText === '' ? '-' : flagText,
  ];
}

function age(at: number | undefined, now: number): string {
  return at === undefined ? 'never' : `${formatDuration(now - at)} ago`;
}
