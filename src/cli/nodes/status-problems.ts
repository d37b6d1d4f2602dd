// Prints the problems of the status for farm status.

import { printableLines } from '../../base/printable.ts';
import type { Finding } from '../../doctor/finding.ts';
import type { StatusFinding } from '../../doctor/status-findings.ts';

/** The text comes before the table, since `--watch` cuts what does not fit the screen. */
export function firstProblemsText(findings: readonly StatusFinding[]): string {
  const texts = findings.flatMap(({ finding, section }) => {
    if (section === 'stuck boots') return stuckBootText(finding);
    return section === 'urgent' ? `${problemText(finding, '')}\n` : [];
  });
  return texts.join('');
}

export function otherProblemsText(findings: readonly StatusFinding[]): string {
  const texts = findings.flatMap(({ finding, section }) => (section === 'others' ? problemText(finding, '  ') : []));
  return texts.length === 0 ? '' : `\nProblems:\n${texts.join('')}`;
}

function problemText({ message, hint }: Finding, indent: string): string {
  return printableLines(`${indent}${message}\n${hint === undefined ? '' : `${indent}  ${hint}\n`}`);
}

/** The long hint is wrapped. A command at its end gets a line of its own, so that it can be copied. */
function stuckBootText({ message, hint = '' }: Finding): string {
  const [advice = '', command] = hint.split(/(?<=:) (?=farm )/);
  const wrapped = advice.replaceAll('. ', '.\n').replace(/(.{1,76})(?:\s|$)/g, '  $1\n');
  return `${message}\n${wrapped}${command === undefined ? '' : `    ${command}\n`}\n`;
}
