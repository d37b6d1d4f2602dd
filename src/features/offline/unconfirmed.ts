// Words the nodes that have not confirmed their state, for commands and `farm status`.
import { foldNames } from '../../config/host-range.ts';
import type { StatusProblem } from '../../nodes/machines/status.ts';
import type { Confirmations } from './schemas.ts';

/** `subject` completes "has not confirmed". */
export function unconfirmedProblems(
  { unconfirmed }: Confirmations,
  check: string,
  subject: string,
): readonly StatusProblem[] {
  return [...Map.groupBy(unconfirmed, ({ failure }) => failure)].map(([failure, alike]) => {
    const nodes = alike.map(({ node }) => node);
    return {
      check,
      reason: `${foldNames(nodes)}: has not confirmed ${subject}${failure === undefined ? '' : `: ${failure}`}`,
      hint:
        failure === undefined
          ? "look at its screen and its cable; if it has booted before the farm's first class was added, restart it"
          : 'farm doctor says if its image lacks a program',
      nodes,
    };
  });
}

export function problemsText(problems: readonly StatusProblem[]): string {
  return problems.map(({ reason, hint }) => `${reason}\n  ${hint}\n`).join('');
}
