// Formats a summary of conflicts, for `farm status` and the commands that cause them.
import { printable } from '../../base/printable.ts';
import { table } from '../../cli/text.ts';
import type { FarmStatus } from '../../nodes/machines/status.ts';
import { conflictCommands, ungroupedCount } from '../findings.ts';
import type { ConflictSummary, ShownConflict } from '../summary.ts';

export const nodeWords: Readonly<Record<ShownConflict['node'], string>> = {
  changed: 'changed',
  added: 'added',
  removed: 'removed',
  owner: 'another owner',
  mode: 'another mode',
  packages: 'other packages',
  waiting: 'waits for a restart',
  lapsed: 'changed after a revert',
};

/** A longer range gets a line of its own, so that it does not widen the table. */
const maxRangeLength = 30;

/** Returns a table and the commands that end the conflicts, indented. */
export function conflictsText(summary: ConflictSummary): string {
  const notes: string[] = [];
  const rows = summary.groups.flatMap(({ nodes, count, paths }) => {
    const label = nodes.length > maxRangeLength ? `(${notes.length + 1})` : nodes;
    if (label !== nodes) notes.push(`${label} ${nodes}\n`);
    return [
      ...paths.map(({ path, node, image }) => [label, printable(path), nodeWords[node], image]),
      ...(count > paths.length ? [[label, `and ${count - paths.length} more`]] : []),
    ];
  });
  const others = ungroupedCount(summary);
  return [
    table([['NODES', 'PATH', 'ON THE NODE', 'IN THE IMAGE'], ...rows]),
    ...notes,
    others === 0 ? '' : `and ${others} more, on other sets of nodes\n`,
    table(conflictCommands(summary).map(([purpose, command]) => [`to ${purpose}:`, command])),
  ]
    .join('')
    .replace(/^(?=.)/gm, '  ');
}

export function conflictsParagraph({ conflicts }: Pick<FarmStatus, 'conflicts'>): string {
  if (conflicts === undefined) return '';
  const unchecked = uncheckedLines(conflicts).join('');
  return [
    conflicts.count === 0
      ? ''
      : `\nConflicts, where a node's own version hides an update:\n${conflictsText(conflicts)}`,
    unchecked === '' ? '' : `\n${unchecked}`,
  ].join('');
}

export function uncheckedLines({ unchecked }: ConflictSummary): readonly string[] {
  return unchecked.map(({ nodes, error }) => `${nodes} could not be checked for conflicts: ${printable(error)}\n`);
}
