// Describes the files that both a node and its image have changed, for `farm doctor` and the web UI. Pure.
import { printable } from '../base/printable.ts';
import { shellWord } from '../base/shell.ts';
import { foldNames, unfoldNames } from '../config/host-range.ts';
import type { NodeFinding } from '../doctor/nodes/problems.ts';
import type { ConflictSummary, ShownConflict } from './summary.ts';

type Command = readonly [purpose: string, command: string];

/** Returns the commands that show and end the conflicts of a summary, each after its purpose. */
export function conflictCommands(summary: Omit<ConflictSummary, 'unchecked'>): readonly Command[] {
  const { nodes, count, groups } = summary;
  const waiting = nodesWith(summary, ['waiting']);
  const ofReverts = nodesWith(summary, ['waiting', 'lapsed']);
  const isAllWaiting = groups.flatMap(({ paths }) => paths).filter(({ node }) => node === 'waiting').length === count;
  const word = shellWord(nodes);
  const commands: readonly (Command | false)[] = [
    ['see the differences', `farm private conflicts ${word} --diff`],
    !isAllWaiting && ["take the image's version", `farm private revert ${word} --conflicts`],
    !isAllWaiting && ["keep the node's version", `farm private keep ${word} --conflicts`],
    waiting.length > 0 && ['carry out what waits', `farm power restart ${shellWord(foldNames(waiting))}`],
    // On any other node, this command would undo the last revert.
    ofReverts.length > 0 && [
      waiting.length > 0 ? 'cancel it' : 'cancel the revert',
      `farm private undo ${shellWord(foldNames(ofReverts))}`,
    ],
  ];
  return commands.filter((command) => command !== false);
}

/** Returns the nodes for which the summary shows a conflict in one of these states. */
export function nodesWith(
  { groups }: Pick<ConflictSummary, 'groups'>,
  states: readonly ShownConflict['node'][],
): readonly string[] {
  const matching = groups.filter(({ paths }) => paths.some(({ node }) => states.includes(node)));
  return [...new Set(matching.flatMap(({ nodes }) => unfoldNames(nodes)))];
}

/** Returns the number of conflicts that the summary's groups leave out. */
export function ungroupedCount({ count, groups }: ConflictSummary): number {
  return groups.reduce((left, group) => left - group.count, count);
}

export function conflictFindings(summary: ConflictSummary): readonly NodeFinding[] {
  const others = ungroupedCount(summary);
  return [
    ...summary.groups.map((group) => {
      const { nodes, count, paths } = group;
      const more = count > paths.length ? ` and ${count - paths.length} more` : '';
      const isOfRevert = paths.every(({ node }) => node === 'waiting' || node === 'lapsed');
      const what = isOfRevert ? 'a revert has not taken effect for' : "the node's own version hides an update of";
      return finding(nodes, `${nodes}: ${what} ${paths.map(nameOf).join(', ')}${more}`, group);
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

function finding(nodes: string, message: string, group?: ConflictSummary['groups'][number]): NodeFinding {
  const hint = conflictCommands({ nodes, count: group?.count ?? 1, groups: group === undefined ? [] : [group] })
    .map(([purpose, command]) => `to ${purpose}: ${command}`)
    .join('\n');
  return { check: 'conflicts', state: 'warn', message, hint, nodes: unfoldNames(nodes) };
}
