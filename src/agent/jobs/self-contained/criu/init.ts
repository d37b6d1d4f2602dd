// Builds the command lines that start a job's init process and the user's program.

import { basename } from 'node:path';
import { FarmError } from '../../../../base/errors.ts';
import { perlPath } from '../../../../base/installed/runtime.ts';
import { perlArchitectures, perlProgram } from '../../../../base/perl/perl.ts';
import { quoted } from '../../../../base/shell.ts';
import type { JobSpec, Window } from '../../../../cluster/messages/job-spec.ts';
import { boostedNice } from '../../../machine/cpu-priority.ts';
import jobInit from './scripts/job-init.pl' with { type: 'text' };
import jobTerminal from './scripts/job-terminal.pl' with { type: 'text' };
import jobUser from './scripts/job-user.pl' with { type: 'text' };

/** Returns the perl(1) arguments for a job's init process. Throws `FarmError` `job.start`. */
export function initArguments(): readonly string[] {
  if (!perlArchitectures.includes(process.arch))
    throw new FarmError('job.start', `jobs cannot be started on the ${process.arch} architecture`);
  return ['-e', perlProgram(jobInit), '--', String(boostedNice)];
}

/**
 * Working directory of a job's init. The agent measures this tmpfs through /proc/PID/cwd, since a path in the job's
 * root could block on the home node.
 */
export const sharedMemoryPath = '/dev/shm';

/** Variables that dash or bash would modify or reject. */
const shellVariables = new Set([
  'OPTIND',
  'LINENO',
  'PPID',
  'IFS',
  'PS1',
  'PS2',
  'PS4',
  'ENV',
  'UID',
  'EUID',
  'GROUPS',
  'RANDOM',
  'SECONDS',
  'SHELLOPTS',
  'BASHOPTS',
]);

/** prlimit(1) names, indexed as in asm-generic/resource.h. */
const resources =
  'cpu fsize data stack core rss nproc nofile memlock as locks sigpending msgqueue nice rtprio rttime'.split(' ');

/**
 * Returns the wrapper commands that set limits, niceness, credentials and terminal before running the user's program.
 */
export function wrapperArgs(spec: JobSpec): readonly string[] {
  const limits = spec.limits.map(({ resource, soft = -1, hard = -1 }) => {
    if (!resources.includes(resource))
      throw new FarmError('job.limit', `there is no limit "${resource}"`, 'see prlimit(1)');
    return [resource, resources.indexOf(resource), soft, hard].join();
  });
  return [
    'perl',
    '-e',
    perlProgram(jobUser),
    '--',
    String(spec.niceness),
    limits.join(' '),
    String(spec.uid),
    String(spec.gid),
    spec.groups.join(),
    ...(spec.streams === 'terminal' ? terminalArgs(spec.args, spec.window) : []),
  ];
}

/**
 * Runs a program (first argument) with a custom argv[0] (second), since `env --argv0` needs coreutils 9.5. Duplicated
 * in tools/mosrun.
 */
const namedScript =
  /* perl */ 'my $program = shift; exec {$program} @ARGV; warn "mosrun: $program: $!\\n"; exit($! == 2 ? 127 : 126)';

/**
 * Returns the script that runs as the user and execs the program. It is not passed in argv, because the environment may
 * hold secrets that ps would show.
 */
export function startScript(spec: JobSpec): string {
  const workingDirectory = quoted(spec.directory);
  const variables = spec.environment.filter((entry) => entry.indexOf('=') > 0);
  const plain = variables.filter(
    (entry) => /^[A-Za-z_][A-Za-z0-9_]*=/.test(entry) && !shellVariables.has(entry.slice(0, entry.indexOf('='))),
  );
  const viaEnv = variables.filter((entry) => !plain.includes(entry));
  const [program = '', ...args] = spec.args;
  const argv = spec.name === undefined ? spec.args : [perlPath(), '-e', namedScript, '--', program, spec.name, ...args];
  const command = [...(viaEnv.length === 0 ? [] : ['/usr/bin/env', ...viaEnv]), ...argv].map(quoted).join(' ');
  return [
    `umask ${spec.umask.toString(8).padStart(4, '0')}`,
    `cd -P ${workingDirectory} 2>/dev/null || { echo "mosrun: "${workingDirectory}": there is no such directory, or it may not be entered" >&2; exit 126; }`,
    'unset PATH PWD OLDPWD GLIBC_TUNABLES',
    ...plain.map(
      (entry) => `export ${entry.slice(0, entry.indexOf('='))}=${quoted(entry.slice(entry.indexOf('=') + 1))}`,
    ),
    `exec ${command}`,
  ].join('\n');
}

/** execve(2) limits each string to 128 KiB. */
const chunkLength = 32 * 1024;

/** Splits the script `start` across environment variables, and returns them with the command that joins and runs it. */
export function scriptEnvironment(start: string): {
  readonly environment: Readonly<Record<string, string>>;
  readonly shell: readonly string[];
} {
  const chunks: string[] = [];
  for (let at = 0; at < start.length; at += chunkLength) chunks.push(start.slice(at, at + chunkLength));
  const names = chunks.map((_, index) => `FARM_START_${index}`);
  return {
    environment: Object.fromEntries(names.map((name, index) => [name, chunks[index] ?? ''])),
    shell: [
      'sh',
      '-c',
      `set -- "${names.map((name) => `$${name}`).join('')}"; unset ${names.join(' ')}; eval "$1"`,
      'mosrun',
    ],
  };
}

/** Returns the command that starts a program in a pseudo-terminal of its own, which migrates with the job. */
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
