// Says what `farm private revert`, `undo` and `keep` have done, once for all nodes with the same outcome.
import { printable } from '../../base/printable.ts';
import { foldNames } from '../../config/host-range.ts';
import type { TreeOutcome, TreeRequest } from '../end.ts';

type Action = TreeRequest['action'];

/** The paths are decoded. */
export interface NodeOutcome extends Omit<TreeOutcome, 'refusal' | 'hint'> {
  readonly node: string;
}

/** `keep` changes no file, so it names only this many paths for a node. */
const maxKeptPaths = 20;

export function outcomesText(action: Action, results: readonly NodeOutcome[]): string {
  const byText = new Map<string, string[]>();
  for (const result of results)
    for (const text of outcomeTexts(action, result)) byText.getOrInsert(text, []).push(result.node);
  return [...byText].map(([text, nodes]) => `${foldNames(nodes)}: ${text}\n`).join('');
}

function outcomeTexts(action: Action, outcome: NodeOutcome): readonly string[] {
  const { paths, files = paths, left = [], doubted = [], keptIn, waiting = false, cancelled } = outcome;
  if (cancelled !== undefined) return [`cancelled the ${cancelled} that was to happen at a boot`];
  if (action === 'keep') return paths.length === 0 ? ['no such conflict'] : pathsText('kept', paths, '', maxKeptPaths);
  if (paths.length + left.length + doubted.length === 0)
    return [action === 'undo' ? 'nothing to undo' : 'nothing to revert'];
  const atBoot = waiting ? ' at the next boot' : '';
  if (action === 'undo')
    return [
      ...pathsText(waiting ? 'will put back' : 'put back', paths, atBoot),
      ...pathsText('left', left, ' that the node has changed since, or whose earlier version is gone'),
    ];
  const verb = action === 'dry-run' ? 'would revert' : waiting ? 'will revert' : 'reverted';
  const where = keptIn === undefined ? '' : `; the node has its own versions in ${keptIn}`;
  return [
    ...pathsText(verb, files, `${atBoot}${where}`),
    ...pathsText('keeps', left, " that may be the node's own or its packages'; revert any of them by name"),
    ...pathsText('keeps', doubted, ' whose owner is in doubt; check that on the node, and then use farm private keep'),
  ];
}

/** Returns nothing for no paths. */
function pathsText(verb: string, paths: readonly string[], remark: string, limit = paths.length): string[] {
  if (paths.length === 0) return [];
  const count = paths.length === 1 ? '1 path' : `${paths.length} paths`;
  const more = paths.length > limit ? [`and ${paths.length - limit} more; --json lists all`] : [];
  const lines = [...paths.slice(0, limit).map(printable), ...more].map((line) => `\n  ${line}`);
  return [`${verb} ${count}${remark}${lines.join('')}`];
}
