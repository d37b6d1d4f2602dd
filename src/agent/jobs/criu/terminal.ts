// Gives a job a terminal: a pseudo-terminal in the job's own devpts, and a program beside it that copies.
// Both belong to the job, so they move with it. pty(7), ioctl_tty(2).
import { basename } from 'node:path';
import type { Window } from '../../../cluster/messages/job-spec.ts';

/**
 * Perl program that makes a terminal, starts the user's program in it, and copies between the terminal and the job's pipes. Arguments: $leads, rows and columns
 * (0: leave them), the program. It is in Perl because Debian's base always has Perl. script(1) does not do: it ends when poll(2) says EINTR, as poll(2) does
 * after a restore by criu. The numbers are those of x86-64: O_RDWR|O_NOCTTY|O_NONBLOCK, TIOCSPTLCK, TIOCGPTN, TIOCSWINSZ; setsid(2), TIOCSCTTY, TIOCSPGRP;
 * EINTR 4, EAGAIN 11.
 *
 * There are three processes: the copier, the leader of the terminal's session, and the program in a group of its own. The program is not the leader itself,
 * because Ctrl-Z stops only a group that has a parent outside of the group in its session (POSIX 2.4.3). When the leader ends, the terminal hangs up. The
 * leader has the terminal open, because criu 4.1 gives a controlling terminal back only to a process that has it open, and only to the leader. So a shell,
 * which has to hand the terminal on, is the leader itself ($leads).
 */
const terminalProgram = /* perl */ `sub fail { print STDERR "mosrun: there is no terminal: $_[0]: $!\\n"; exit 126 }
my ($leads, $rows, $columns) = splice(@ARGV, 0, 3);
sysopen(M, "/dev/ptmx", 2 | 0400 | 04000) or fail("/dev/ptmx");
my $number = pack("I", 0);
ioctl(M, 0x40045431, $number) or fail("unlock");
ioctl(M, 0x80045430, $number) or fail("number");
my $slave = "/dev/pts/" . unpack("I", $number);
ioctl(M, 0x5414, pack("S4", $rows, $columns, 0, 0)) if $rows;
sysopen(S, $slave, 2 | 0400) or fail($slave);
my $child = fork;
defined $child or fail("fork");
if ($child == 0) {
  close(M);
  syscall(112) >= 0 or fail("setsid");
  ioctl(S, 0x540e, 0) or fail("controlling");
  my $program = $leads ? 0 : fork;
  defined $program or fail("fork");
  if ($program == 0) {
    setpgrp if !$leads;
    $SIG{TTOU} = "IGNORE";
    ioctl(S, 0x5410, pack("i", $$)) or fail("foreground");
    $SIG{TTOU} = "DEFAULT";
    open(STDIN, "<&S"); open(STDOUT, ">&S"); open(STDERR, ">&S");
    close(S);
    exec {$ARGV[0]} @ARGV;
    exit 126;
  }
  open(STDIN, "<&S"); open(STDOUT, ">&S"); open(STDERR, ">&S");
  close(S);
  1 while waitpid($program, 0) < 0 && $! == 4;
  exit($? & 127 ? 128 + ($? & 127) : $? >> 8);
}
close(S);
open(STDERR, ">/dev/null");
$SIG{PIPE} = "IGNORE";
my ($in, $out, $open, $taken) = ("", "", 1, 1);
while (1) {
  my ($r, $w) = ("", "");
  vec($r, 0, 1) = 1 if $open && length($in) < 4096;
  vec($r, fileno(M), 1) = 1 if length($out) < 65536;
  vec($w, fileno(M), 1) = 1 if length($in);
  vec($w, 1, 1) = 1 if length($out);
  next if select($r, $w, undef, undef) < 0;
  if (vec($r, 0, 1)) {
    my $n = sysread(STDIN, $in, 4096, length($in));
    if (defined $n && $n == 0) { $open = 0; $in .= "\\4" }
  }
  if (vec($w, fileno(M), 1)) {
    my $n = syswrite(M, $in);
    substr($in, 0, $n) = "" if defined $n;
  }
  if (vec($w, 1, 1)) {
    my $n = syswrite(STDOUT, $out, 4096);
    if (defined $n) { substr($out, 0, $n) = "" }
    elsif ($! != 4 && $! != 11) { $taken = 0 }
  }
  if (vec($r, fileno(M), 1)) {
    my $n = sysread(M, $out, 65536, length($out));
    last if !defined $n && $! != 4 && $! != 11 || defined $n && $n == 0;
  }
  $out = "" if !$taken;
}
while ($taken && length($out)) {
  my $n = syswrite(STDOUT, $out);
  if (defined $n) { substr($out, 0, $n) = "" }
  elsif ($! != 4) { last }
}
1 while waitpid($child, 0) < 0 && $! == 4;
exit($? & 127 ? 128 + ($? & 127) : $? >> 8);`;

/** Returns the command that starts a program in a terminal of its own. */
export function terminalWords(args: readonly string[], window: Window | undefined): readonly string[] {
  return ['perl', '-e', terminalProgram, leadsSession(args) ? '1' : '0', String(window?.rows ?? 0), String(window?.columns ?? 0)];
}

const shells = new Set(['sh', 'dash', 'bash', 'ash', 'zsh', 'ksh', 'mksh', 'fish', 'tcsh', 'csh']);

/**
 * Returns true if the program is the leader of its terminal's session itself: a shell at which somebody sits, which controls its own jobs and is never stopped.
 */
export function leadsSession([program = '', ...options]: readonly string[]): boolean {
  return shells.has(basename(program)) && options.every((option) => option.startsWith('-') && (option.startsWith('--') || !option.includes('c')));
}
