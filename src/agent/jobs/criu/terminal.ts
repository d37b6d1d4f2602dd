// Gives a job a pseudo-terminal in its own devpts, plus a relay process. Both migrate with the job. See pty(7),
// ioctl_tty(2).
import { basename } from 'node:path';
import { perlProgram } from '../../../base/perl.ts';
import type { Window } from '../../../cluster/messages/job-spec.ts';
import jobTerminal from '../../../helpers/job-terminal.pl' with { type: 'text' };

/** Returns the command that starts a program in a terminal of its own. */
export function terminalArgs(args: readonly string[], window: Window | undefined): readonly string[] {
  return [
    'perl',
    '-e',
    perlProgram(jobTerminal),
    leadsSession(args) ? '1' : '0',
    String(window?.rows ?? 0),
    String(window?.columns ?? 0),
  ];
}

const shells = new Set(['sh', 'dash', 'bash', 'ash', 'zsh', 'ksh', 'mksh', 'fish', 'tcsh', 'csh']);

/** Returns true for an interactive shell, which does its own job control and must be the session leader. */
export function leadsSession([program = '', ...options]: readonly string[]): boolean {
  return (
    shells.has(basename(program)) &&
    options.every((option) => option.startsWith('-') && (option.startsWith('--') || !option.includes('c')))
  );
}
