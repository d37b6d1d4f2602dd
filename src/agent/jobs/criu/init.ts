// Builds the command lines that start a job's init process and the user's program.
import { FarmError } from '../../../base/errors.ts';
import { perlArchitectures, perlProgram } from '../../../base/perl.ts';
import { quoted } from '../../../base/shell.ts';
import type { JobSpec } from '../../../cluster/messages/job-spec.ts';
import jobInit from '../../../helpers/job-init.pl' with { type: 'text' };
import jobUser from '../../../helpers/job-user.pl' with { type: 'text' };
import { hurried } from '../../machine/precedence.ts';
import { terminalWords } from './terminal.ts';

/** Returns the arguments of perl(1) that begin a job's init process. Throws `FarmError` `job.start`. */
export function initArguments(): readonly string[] {
  if (!perlArchitectures.includes(process.arch)) throw new FarmError('job.start', `jobs cannot be started on a processor of the kind ${process.arch}`);
  return ['-e', perlProgram(jobInit), '--', String(hurried)];
}

/** The working directory of a job's first process. The agent measures this tmpfs through /proc/PID/cwd: a path in the job's root would wait for the home. */
export const sharedMemory = '/dev/shm';

/** Variables that mean more to dash than to other programs: dash would change or refuse them. */
const special = new Set(['OPTIND', 'LINENO', 'PPID', 'IFS', 'PS1', 'PS2', 'PS4', 'ENV']);

/** Limits by their names in prlimit(1), in the order of their numbers: asm-generic/resource.h. */
const resources = 'cpu fsize data stack core rss nproc nofile memlock as locks sigpending msgqueue nice rtprio rttime'.split(' ');

/** Returns the commands between the first process and the user's program: limits, niceness, identity and terminal. */
export function leadingWords(spec: JobSpec): readonly string[] {
  const limits = spec.limits.map(({ resource, soft = -1, hard = -1 }) => {
    if (!resources.includes(resource)) throw new FarmError('job.limit', `there is no limit "${resource}"`, 'see prlimit(1)');
    return [resource, resources.indexOf(resource), soft, hard].join();
  });
  return [
    ...['perl', '-e', perlProgram(jobUser), '--', String(spec.niceness), limits.join(' '), String(spec.uid), String(spec.gid), spec.groups.join()],
    ...(spec.streams === 'terminal' ? terminalWords(spec.args, spec.window) : []),
  ];
}

/** Starts a program (first argument) under another name (second argument): env(1) has --argv0 since coreutils 9.5 only. The same line is in tools/mosrun. */
const namedScript = /* perl */ 'my $program = shift; exec {$program} @ARGV; warn "mosrun: $program: $!\\n"; exit($! == 2 ? 127 : 126)';

/**
 * Returns the commands that the user's own shell runs before it becomes the program. They are not passed as arguments, because ps shows those to everybody, and
 * an environment may hold secrets.
 */
export function startScript(spec: JobSpec): string {
  const place = quoted(spec.directory);
  const variables = spec.environment.filter((entry) => entry.indexOf('=') > 0);
  const plain = variables.filter((entry) => /^[A-Za-z_][A-Za-z0-9_]*=/.test(entry) && !special.has(entry.slice(0, entry.indexOf('='))));
  const odd = variables.filter((entry) => !plain.includes(entry));
  const [program = '', ...args] = spec.args;
  const words = spec.name === undefined ? spec.args : ['/usr/bin/perl', '-e', namedScript, '--', program, spec.name, ...args];
  const command = [...(odd.length === 0 ? [] : ['/usr/bin/env', ...odd]), ...words].map(quoted).join(' ');
  return [
    `umask ${spec.umask.toString(8).padStart(4, '0')}`,
    `cd -P ${place} 2>/dev/null || { echo "mosrun: "${place}": there is no such directory, or it may not be entered" >&2; exit 126; }`,
    'unset PATH PWD OLDPWD GLIBC_TUNABLES',
    ...plain.map((entry) => `export ${entry.slice(0, entry.indexOf('='))}=${quoted(entry.slice(entry.indexOf('=') + 1))}`),
    `exec ${command}`,
  ].join('\n');
}

/** Length of the pieces of a script, each in a variable of its own: execve(2) takes 128 KiB for one string. */
const pieceLength = 32 * 1024;

/** Returns the environment that holds the script `start` in pieces, and the shell command that joins and runs them. */
export function scriptEnvironment(start: string): { readonly environment: Readonly<Record<string, string>>; readonly shell: readonly string[] } {
  const pieces: string[] = [];
  for (let at = 0; at < start.length; at += pieceLength) pieces.push(start.slice(at, at + pieceLength));
  const names = pieces.map((_, index) => `FARM_START_${index}`);
  return {
    environment: Object.fromEntries(names.map((name, index) => [name, pieces[index] ?? ''])),
    shell: ['sh', '-c', `set -- "${names.map((name) => `$${name}`).join('')}"; unset ${names.join(' ')}; eval "$1"`, 'mosrun'],
  };
}
