// Gives a job a terminal: a pseudo-terminal in the job's own devpts, and a program beside it that copies.
// Both belong to the job, so they move with it. pty(7), ioctl_tty(2).
import { basename } from 'node:path';
import { perlProgram } from '../../../base/perl.ts';
import type { Window } from '../../../cluster/messages/job-spec.ts';
import jobTerminal from '../../../helpers/job-terminal.pl' with { type: 'text' };

/** Returns the command that starts a program in a terminal of its own. */
export function terminalWords(args: readonly string[], window: Window | undefined): readonly string[] {
  return ['perl', '-e', perlProgram(jobTerminal), leadsSession(args) ? '1' : '0', String(window?.rows ?? 0), String(window?.columns ?? 0)];
}

const shells = new Set(['sh', 'dash', 'bash', 'ash', 'zsh', 'ksh', 'mksh', 'fish', 'tcsh', 'csh']);

/**
 * Returns true if the program is the leader of its terminal's session itself: a shell at which somebody sits, which controls its own jobs and is never stopped.
 */
export function leadsSession([program = '', ...options]: readonly string[]): boolean {
  return shells.has(basename(program)) && options.every((option) => option.startsWith('-') && (option.startsWith('--') || !option.includes('c')));
}
