# Makes a frozen process execute its deputy, using ptrace(2). x86-64 only.
# Arguments: the PID, the cgroup in which it continues, a file to create on success, the comma-separated descriptors
# that must survive execve(2), the deputy's command. After any failure the process continues unchanged.
use strict;
my ($pid, $cgroup, $mark, $kept, @words) = @ARGV;
my ($get_registers, $set_registers, $detach, $to_call, $seize, $interrupt, $get_mask, $set_mask) = (12, 13, 17, 24, 0x4206, 0x4207, 0x420a, 0x420b);
my ($rax, $rdx, $rsi, $rdi, $orig_rax, $rip, $cs) = (10, 12, 13, 14, 15, 16, 17);
my ($call_stop, $exec_stop, $event_stop) = (0x85, 0x405, 128);
my (%held, @undo);
sub trace { syscall(101, $_[0] + 0, $_[1] + 0, $_[2], $_[3]) != -1 }
sub give_up {
  my ($why) = @_;
  while (my $step = pop @undo) { $step->() }
  trace($detach, $_, 0, 0) for keys %held;
  die "$why\n";
}
sub text_of { open(my $file, "<", "/proc/$pid/$_[0]") or give_up("it has ended"); local $/; return scalar(<$file>) // "" }

# Returns the thread that has stopped, and why; the reason is undef for a thread that has ended.
sub next_stop {
  my $word = "\0" x 4;
  my $thread = syscall(61, $_[0] + 0, $word, 0x40000000, 0);
  $thread > 0 or give_up("it has ended");
  my $status = unpack("i", $word);
  return ($thread, ($status & 255) == 127 ? $status >> 8 : undef);
}

opendir(my $threads, "/proc/$pid/task") or give_up("it has ended");
for my $thread (grep { /^\d+$/ } readdir $threads) {
  trace($seize, $thread, 0, 0x11) or give_up("it cannot be traced: $!");
  $held{$thread} = 1;
  trace($interrupt, $thread, 0, 0) or give_up("it cannot be stopped: $!");
  ((next_stop($thread))[1] // 0) >> 8 == $event_stop or give_up("a signal came just now");
}

my ($mask, $all, $registers) = ("\0" x 8, "\xff" x 8, "\0" x 216);
trace($get_mask, $pid, 8, $mask) && trace($get_registers, $pid, 0, $registers) or give_up("its registers cannot be read: $!");
my @old = unpack("q27", $registers);
$old[$cs] == 0x33 or give_up("it is a 32-bit program");
my $maps = text_of("maps");
no warnings "portable";
my ($stack) = map { hex } $maps =~ /^\w+-(\w+) .*\[stack\]$/m;
my ($vdso, $vdso_end) = map { hex } $maps =~ /^(\w+)-(\w+) .*\[vdso\]$/m;
$stack && $vdso or give_up("it has no stack or no vdso");
open(my $memory, "+<:raw", "/proc/$pid/mem") or give_up("its memory cannot be opened: $!");
sub peek { sysseek($memory, $_[0], 0) && sysread($memory, my $bytes, $_[1]) == $_[1] or give_up("its memory cannot be read: $!"); $bytes }
sub poke { sysseek($memory, $_[0], 0) && syswrite($memory, $_[1]) == length $_[1] }
my $instruction = index(peek($vdso, $vdso_end - $vdso), "\x0f\x05");
$instruction >= 0 or give_up("its vdso makes no system call");

# The deputy's words and variables lie at the top of the stack for a moment, each list behind its pointers.
my $shown = substr(text_of("cmdline"), 0, 4000) =~ s/\0+\z//r =~ tr/\0/ /r;
my @variables = ("SHOWN=$shown", "NAME=" . text_of("comm") =~ s/\n\z//r);
my $strings = join "", map { "$_\0" } @words, @variables;
my $pointers = 8 * (@words + @variables + 2);
my $base = ($stack - $pointers - length $strings) & ~15;
my $next = $base + $pointers;
my $block = pack("Q*", map { defined ? ($next += 1 + length) - 1 - length : 0 } @words, undef, @variables, undef) . $strings;
my $overwritten = peek($base, length $block);

# A system call that was interrupted begins again, as arch_do_signal_or_restart of the kernel would have it.
my @again = @old;
if ($old[$orig_rax] >= 0 && grep { $old[$rax] == -$_ } 512, 513, 514, 516) {
  @again[$rax, $rip] = ($old[$rax] == -516 ? 219 : $old[$orig_rax], $old[$rip] - 2);
}
$again[$orig_rax] = -1;
push @undo, sub { poke($base, $overwritten); trace($set_registers, $pid, 0, pack("q27", @again)); trace($set_mask, $pid, 8, $mask) };
trace($set_mask, $pid, 8, $all) && poke($base, $block) or give_up("it cannot be changed: $!");

# Lets the process make one system call. Returns its result, or nothing if the process has become another program.
sub call {
  my @new = @old;
  @new[$orig_rax, $rip, $rax, $rdi, $rsi, $rdx] = (-1, $vdso + $instruction, @_);
  trace($set_registers, $pid, 0, pack("q27", @new)) or give_up("it has ended");
  for (my $stops = 0; $stops < 2;) {
    trace($to_call, $pid, 0, 0) or give_up("it has ended");
    my ($thread, $why);
    do { ($thread, $why) = next_stop(-1) } until $thread == $pid;
    defined $why or give_up("it has ended");
    return if $why == $exec_stop;
    $stops++ if $why == $call_stop;
  }
  trace($get_registers, $pid, 0, $registers) or give_up("it has ended");
  return (unpack("q27", $registers))[$rax];
}

open(my $processes, ">", "$cgroup/cgroup.procs") or give_up("$cgroup: $!");
syswrite($processes, $pid) or give_up("$cgroup: $!");
for my $fd (split /,/, $kept) {
  my $flags = call(72, $fd, 1, 0);
  next if $flags <= 0;
  push @undo, sub { call(72, $fd, 2, $flags) };
  call(72, $fd, 2, 0);
}
if (my ($error) = call(59, $base + $pointers, $base, $base + 8 * (@words + 1))) {
  $! = -$error;
  give_up("it cannot execute $words[0]: $!");
}
open(my $made, ">", $mark);
trace($detach, $pid, 0, 0);
