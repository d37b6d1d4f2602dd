// Describes the files that both a node and its image have changed, for `farm doctor` and the web UI. Pure.
import { printable } from '../../base/printable.ts';
import { shellWord } from '../../base/shell.ts';
import { unfoldNames } from '../config/host-range.ts';
import type { ConflictSummary, ShownConflict } from '../machines/conflict-summary.ts';
import type { NodeFinding } from './doctor-nodes.ts';

/** Returns the commands that show and end all conflicts of a node range, each after its purpose. */
export function conflictCommands(
  nodes: string,
  shown: readonly ShownConflict[] = [],
): readonly (readonly [purpose: string, command: string])[] {
  const word = shellWord(nodes);
  const ofReverts = shown.filter(({ node }) => node === 'waiting' || node === 'lapsed');
  return [
    ['see the differences', `farm private conflicts ${word} --diff`],
    ["take the image's version", `farm private revert ${word} --conflicts`],
    ["keep the node's version", `farm private keep ${word} --conflicts`],
    ...(ofReverts.length === 0 ? [] : [['cancel the revert', `farm private undo ${word}`] as const]),
  ];
}

/** Returns the number of conflicts that the summary's groups leave out. */
export function ungroupedCount({ count, groups }: ConflictSummary): number {
  return groups.reduce((left, group) => left - group.count, count);
}

export function conflictFindings(summary: ConflictSummary): readonly NodeFinding[] {
  const others = ungroupedCount(summary);
  return [
    ...summary.groups.map(({ nodes, count, paths }) => {
      const more = count > paths.length ? ` and ${count - paths.length} more` : '';
      const isOfRevert = paths.every(({ node }) => node === 'waiting' || node === 'lapsed');
      const what = isOfRevert ? 'a revert has not taken effect for' : "the node's own version hides an update of";
      return finding(nodes, `${nodes}: ${what} ${paths.map(nameOf).join(', ')}${more}`, paths);
    }),
    ...(others === 0
      ? []
      : [finding(summary.nodes, `some of ${summary.nodes} have other conflicts, ${others} in all`)]),
    ...summary.unchecked.map(({ nodes, error }) => ({
      ...finding(nodes, `${nodes} could not be checked: ${printable(error)}`),
      hint: `for details, run: farm private conflicts ${shellWord(nodes)}`,
    })),
  ];
}

function nameOf({ path, node }: ShownConflict): string {
  if (node === 'waiting') return `${printable(path)} (waits for a restart)`;
  if (node === 'lapsed') return `${printable(path)} (changed after a revert, which must be repeated)`;
  return node === 'packages' ? `the packages (${printable(path)})` : printable(path);
}

function finding(nodes: string, message: string, shown: readonly ShownConflict[] = []): NodeFinding {
  const hint = conflictCommands(nodes, shown)
    .map(([purpose, command]) => `to ${purpose}: ${command}`)
    .join('\n');
  return { check: 'conflicts', state: 'warn', message, hint, nodes: unfoldNames(nodes) };
}
