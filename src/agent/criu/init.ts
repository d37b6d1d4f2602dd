// The scripts around a job's program: its first process, the holder of its pipes, and the program's start. Pure text.
import { FarmError } from '../../base/errors.ts';
import { hurried } from '../machine/precedence.ts';
import type { JobSpec } from '../messages/job-spec.ts';
import { terminalWords } from './terminal.ts';

/** Quotes any text as one word of sh(1). */
export function quoted(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`;
}

/**
 * Script of a job's first process, in new namespaces: it gives the job the view of its home node. Arguments: the job's cgroup, the home's root as this node
 * sees it, the directory to which that root is bound, the host name, the node's /dev for jobs, and the number of mounts; then the source and the target of each
 * mount, and the words that lead to the user's program. The script writes complaints to descriptor 4, to the agent, and `ready` when all is done; the program
 * begins when the agent answers. Descriptor 3 is the pipe for the exit status. The job's programs cannot reach it by /proc/1, which belongs to root.
 *
 * A single Perl process builds the world and starts the program, because starting mount(8) for each mount would be most of what it costs to start a job.
 * Perl's base has no names for the system calls. Their numbers are those of asm/unistd.h, for the machines that Debian calls amd64, i386 and arm64.
 */
export const initScript: string = /* perl */ String.raw`use strict;
use Config;
$^F = 9;
open(my $errors, ">&=", 4) or exit 1;
sub give_up { syswrite $errors, "$_[0]\n"; exit 1 }
my ($cgroup, $root, $at, $name, $dev, $count, @words) = @ARGV;
my %numbers = (x86_64 => [165, 155, 166, 112], i686 => [21, 217, 52, 66], aarch64 => [40, 41, 39, 157]);
my ($machine) = split /-/, $Config{archname};
my $calls = $numbers{$machine} or give_up("jobs cannot be started on a $machine");
my ($mount, $pivot, $unmount, $session) = @$calls;
my ($ro, $nosuid, $nodev, $noexec, $bind, $detach) = (1, 2, 4, 8, 4096, 2);
sub mount_at {
  my ($source, $target, $kind, $flags, $data) = map { "$_" } @_;
  syscall($mount, $source, $target, $kind, $flags + 0, $data) == 0 or give_up("mount $source at $target: $!");
}
sub put_into {
  my ($path, $text) = @_;
  open(my $file, ">", $path) or give_up("$path: $!");
  syswrite($file, $text) or give_up("$path: $!");
}
syscall($session) != -1 or give_up("setsid: $!");
if (open(my $precedence, ">", "/proc/self/autogroup")) { syswrite $precedence, "${hurried}"; close $precedence }
put_into("$cgroup/cgroup.procs", "0");
$root =~ s{/$}{};
mount_at("$root/", $at, "none", $bind, "");
chdir $at or give_up("$at: $!");
mount_at("proc", "proc", "proc", $nosuid | $nodev | $noexec, "");
put_into("proc/sys/kernel/hostname", $name);
mount_at($dev, "dev", "none", $bind, "");
mount_at("devpts", "dev/pts", "devpts", $nosuid | $noexec, "newinstance,ptmxmode=0666,mode=0620,gid=5");
mount_at("shm", "dev/shm", "tmpfs", $nosuid | $nodev, "mode=1777");
mount_at("mqueue", "dev/mqueue", "mqueue", $nosuid | $nodev | $noexec, "");
mount_at(shift @words, "." . shift @words, "none", $bind, "") while $count-- > 0;
mount_at("sysfs", "sys", "sysfs", $ro | $nosuid | $nodev | $noexec, "");
my $here = ".";
syscall($pivot, $here, $here) == 0 or give_up("pivot_root: $!");
syscall($unmount, $here, $detach) == 0 or give_up("umount of the node's root: $!");
chdir "/" or give_up("/: $!");
exec {"/bin/sh"} "sh", "-c", $ENV{FARM_MAIN}, "farm-job", @words or give_up("/bin/sh: $!");`;

/**
 * Script with which the first process goes on, inside of the job's root. It takes the name by which mosrun knows it, runs the program, waits for all processes
 * that the program leaves behind, and writes the exit status. The program runs in a subshell, not in the background, where it would ignore SIGINT (POSIX 2.11).
 * The subshell has a process group of its own, in a session that goes on above it: otherwise Ctrl-Z would not stop the program.
 */
export const mainScript: string = /* sh */ `exec 5>&2 2>&4
unset FARM_MAIN
echo 0 > /proc/self/oom_score_adj
echo farm-job > /proc/self/comm
echo ready >&4
read -r _ <&4
exec 2>/dev/null 4>&-
(
  exec 2>&5 3>&- 5>&-
  exec perl -e 'setpgrp; exec {$ARGV[0]} @ARGV; die "mosrun: $ARGV[0]: $!\\n"' "$@"
)
status=$?
exec 0</dev/null 1>/dev/null 5>&-
while set -- /proc/[0-9]*; [ $# -gt 1 ]; do sleep 1; done
echo $status >&3`;

/**
 * Script of the holder, which keeps a job's pipes open if the agent dies. Descriptor 3 writes the job's input, 4 and 5 read its output, and from 6 comes the
 * exit status, which the holder writes into the directory $1. $2 is the cgroup of the holders. USR1 ends the input; USR2 and HUP say that nobody reads 4 and 5
 * any more. The holder stays until the agent ends it, because there may be output that nobody has read.
 */
export const holderScript: string = /* sh */ `echo 0 > "$2/cgroup.procs"
trap 'exec 3>&-; again=yes' USR1
trap 'exec 4<&-; again=yes' USR2
trap 'exec 5<&-; again=yes' HUP
again=yes
while [ "$again" ]; do
  again=
  read -r status <&6 && break
  status=137
done
trap '' USR1 USR2 HUP
echo "$status" > "$1/status"
exec sleep infinity`;

/** Variables that mean more to dash than to other programs: dash would change or refuse them. */
const special = new Set(['OPTIND', 'LINENO', 'PPID', 'IFS', 'PS1', 'PS2', 'PS4', 'ENV']);

/** Limits that prlimit(1) knows. */
const resources = new Set('as core cpu data fsize locks memlock msgqueue nice nofile nproc rss rtprio rttime sigpending stack'.split(' '));

/** Returns the commands between the first process and the user's program: limits, niceness, identity and terminal. `niceness`: that of the agent. */
export function leadingWords(spec: JobSpec, niceness: number): readonly string[] {
  const limits = spec.limits.map(({ resource, soft, hard }) => {
    if (!resources.has(resource)) throw new FarmError('job.limit', `there is no limit "${resource}"`, 'see prlimit(1)');
    return `--${resource}=${soft ?? 'unlimited'}:${hard ?? 'unlimited'}`;
  });
  return [
    ...(spec.niceness === niceness ? [] : ['nice', '-n', String(spec.niceness - niceness)]),
    ...(limits.length === 0 ? [] : ['prlimit', ...limits]),
    'setpriv',
    `--reuid=${spec.uid}`,
    `--regid=${spec.gid}`,
    spec.groups.length === 0 ? '--clear-groups' : `--groups=${spec.groups.join(',')}`,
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
    'unset PATH PWD OLDPWD',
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
