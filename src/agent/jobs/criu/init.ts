// The scripts around a job's program: its first process, and the program's start. Pure text.
import { FarmError } from '../../../base/errors.ts';
import type { JobSpec } from '../../../cluster/messages/job-spec.ts';
import { hurried } from '../../machine/precedence.ts';
import { terminalWords } from './terminal.ts';

/** Quotes any text as one word of sh(1). */
export function quoted(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`;
}

/**
 * Numbers of system calls, for which Perl's base has no names: asm/unistd.h, for the machines that Debian calls amd64, i386 and arm64. Each program
 * that starts, and each module that Perl loads, would take a tenth of a second on an old machine; so two short scripts do all the work, and load nothing.
 */
const callNumbers: Readonly<Record<string, readonly number[]>> = {
  x64: [272, 165, 155, 166, 112, 302, 116, 119, 117],
  ia32: [310, 21, 217, 52, 66, 340, 206, 210, 208],
  arm64: [97, 40, 41, 39, 157, 261, 159, 149, 147],
};
const calls = /* perl */ 'my ($unshare, $mount, $pivot, $unmount, $session, $limit, $groups, $gids, $uids) = split /,/, shift;';

/** Returns the first argument of both Perl programs. Throws `FarmError` `job.start`. */
export function callsWord(): string {
  const numbers = callNumbers[process.arch];
  if (numbers === undefined) throw new FarmError('job.start', `jobs cannot be started on a processor of the kind ${process.arch}`);
  return numbers.join();
}

/** The working directory of a job's first process. The agent measures this tmpfs through /proc/PID/cwd: a path in the job's root would wait for the home. */
export const sharedMemory = '/dev/shm';

/**
 * Script that makes a job's first process, in new namespaces for pids, mounts, IPC, host name and time, and gives it the view of its home node. Arguments: the
 * numbers of the calls, the job's cgroup, the home's root as this node sees it, the directory to which that root is bound, the host name, the node's /dev for
 * jobs, and the number of mounts; then the source and the target of each mount, and the words that lead to the user's program. The script writes to descriptor
 * 4, to the agent: the pid of the first process, complaints, and `ready` when all is done. The program begins when the agent answers. Descriptor 3 is the pipe
 * for the exit status. The job's programs cannot reach it by /proc/1, which belongs to root.
 */
export const initScript: string = /* perl */ String.raw`$^F = 9;
${calls}
open(my $errors, ">&=", 4) or exit 1;
sub give_up { syswrite $errors, "$_[0]\n"; exit 1 }
my ($cgroup, $root, $at, $name, $dev, $count, @words) = @ARGV;
my ($ro, $nosuid, $nodev, $noexec, $bind, $recursive, $private, $detach) = (1, 2, 4, 8, 1 << 12, 1 << 14, 1 << 18, 2);
sub mount_at {
  my ($source, $target, $kind, $flags, $data) = map { "$_" } @_;
  syscall($mount, $source, $target, $kind, $flags + 0, $data) == 0 or give_up("mount $source at $target: $!");
}
sub put_into {
  my ($path, $text) = @_;
  open(my $file, ">", $path) or give_up("$path: $!");
  syswrite($file, $text) or give_up("$path: $!");
}
syscall($unshare, 0x20000000 | 0x20000 | 0x8000000 | 0x4000000 | 0x80) == 0 or give_up("unshare: $!");
mount_at("none", "/", "none", $recursive | $private, "");
exit 0 if fork // give_up("fork: $!");
syswrite $errors, "first " . readlink("/proc/self") . "\n";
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
chdir "${sharedMemory}" or give_up("${sharedMemory}: $!");
exec {"/bin/sh"} "sh", "-c", $ENV{FARM_MAIN}, "farm-job", @words or give_up("/bin/sh: $!");`;

/**
 * Script with which the first process goes on, inside of the job's root. It takes the name by which mosrun knows it, runs the program, waits for all processes
 * that the program leaves behind, and writes the exit status. The program runs in a subshell, not in the background, where it would ignore SIGINT (POSIX 2.11).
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
  exec "$@"
)
status=$?
exec 0</dev/null 1>/dev/null 5>&-
while set -- /proc/[0-9]*; [ $# -gt 1 ]; do sleep 1; done
echo $status >&3`;

/** Variables that mean more to dash than to other programs: dash would change or refuse them. */
const special = new Set(['OPTIND', 'LINENO', 'PPID', 'IFS', 'PS1', 'PS2', 'PS4', 'ENV']);

/** Limits by their names in prlimit(1), in the order of their numbers: asm-generic/resource.h. */
const resources = 'cpu fsize data stack core rss nproc nofile memlock as locks sigpending msgqueue nice rtprio rttime'.split(' ');

/**
 * Gives the process its niceness, its limits and its user, and runs the rest of the arguments. It gets a process group of its own, in a session that goes on
 * above it: otherwise Ctrl-Z would not stop the program.
 */
const userScript = /* perl */ String.raw`${calls}
my ($niceness, $limits, $uid, $gid, $further, @words) = @ARGV;
sub give_up { print STDERR "mosrun: $_[0]: $!\n"; exit 126 }
setpgrp;
setpriority(0, 0, $niceness) or print STDERR "mosrun: the job cannot have the niceness $niceness: $!\n";
for (split / /, $limits) {
  my ($name, $number, @bounds) = split /,/;
  my $both = pack("q2", @bounds);
  syscall($limit, 0, $number + 0, $both, 0) == 0 or give_up("the limit $name cannot be set");
}
my @further = split /,/, $further;
my $list = pack("I*", @further);
syscall($groups, scalar @further, $list) == 0 && syscall($gids, ($gid + 0) x 3) == 0 && syscall($uids, ($uid + 0) x 3) == 0 or give_up("user $uid");
exec {$words[0]} @words or give_up($words[0]);`;

/** Returns the commands between the first process and the user's program: limits, niceness, identity and terminal. */
export function leadingWords(spec: JobSpec): readonly string[] {
  const limits = spec.limits.map(({ resource, soft = -1, hard = -1 }) => {
    if (!resources.includes(resource)) throw new FarmError('job.limit', `there is no limit "${resource}"`, 'see prlimit(1)');
    return [resource, resources.indexOf(resource), soft, hard].join();
  });
  return [
    ...['perl', '-e', userScript, '--', callsWord(), String(spec.niceness), limits.join(' '), String(spec.uid), String(spec.gid), spec.groups.join()],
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
