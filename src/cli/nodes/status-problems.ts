// Prints the causes of stuck boots for farm status.

import { foldNames } from '../../config/host-range.ts';
import type { FarmStatus } from '../../nodes/machines/status.ts';
import type { Problem } from '../../nodes/machines/status-response.ts';

/** The text comes before the table, and is wrapped, since `--watch` cuts what does not fit the screen. */
export function stuckBootsText({ nodes, problems = [] }: FarmStatus): string {
  const alike = new Map<string, string[]>();
  for (const { name, problem } of nodes) {
    if (problem?.cause === undefined) continue;
    const text = problemText(problem);
    alike.getOrInsert(text, []).push(name);
  }
  const ofNodes = [...alike].map(([text, names]) => `${foldNames(names)}: ${text}`);
  return [...ofNodes, ...problems.filter(({ cause }) => cause !== undefined).map(problemText)].join('');
}

/** A command at the end of the hint gets a line of its own, so that it can be copied. */
function problemText({ reason, hint = '' }: Problem): string {
  const [advice = '', command] = hint.split(/(?<=:) (?=farm )/);
  const wrapped = advice.replaceAll('. ', '.\n').replace(/(.{1,76})(?:\s|$)/g, '  $1\n');
  return `${reason}\n${wrapped}${command === undefined ? '' : `    ${command}\n`}\n`;
}
