# The init process of an adopted job: restores the program, and relays its shared descriptors to deputy.pl.
# Follows frames.pl. Arguments: the program's PID, UID and GID, the number of channels, each channel with `=` and CRIU's
# name for it, CRIU's options. Descriptors: 5 is the image directory, 6 and 7 are the job's cgroup.procs and
# cgroup.freeze, and 8 is cgroup.procs of a cgroup outside the job.

# Restore the program, frozen. The relay leaves the job's cgroup meanwhile, and the agent puts it back.
my ($program, $uid, $gid, $count, @criu) = @ARGV;
my %channels = map { /^(\w)(\d+)(t?)=(.*)$/ ? ("$1$2" => {kind => $1, its => $2, terminal => $3, name => $4, bytes => "", had => 0, asked => 0}) : () }
  splice(@criu, 0, $count);
sub say_to { my ($fd, $text) = @_; syscall(1, $fd + 0, $text, length $text) > 0 }
sub give_up { say_to(4, "$_[0]: $!\n"); syscall(231, 1) }
sub never_wait { syscall(72, $_[0] + 0, 4, 04000) }
my $own_name = "farm-job";
syscall(157, 15, $own_name);
if (open(my $score, ">", "/proc/self/oom_score_adj")) { syswrite $score, "0"; close $score }
say_to(8, "0") or give_up("cgroup");

my ($master, $terminal_name, %far);
for my $channel (grep { $_->{kind} ne "p" } values %channels) {
  my $far;
  if (!$channel->{terminal}) {
    my $ends = "\0" x 8;
    syscall(22, $ends) == 0 or give_up("pipe");
    ($channel->{fd}, $far) = $channel->{kind} eq "w" ? unpack("ii", $ends) : reverse unpack("ii", $ends);
  }
  elsif (!defined $master) {
    ($master = open_path("/dev/ptmx", 0402)) >= 0 && control($master, 0x40045431, "\0" x 4) or give_up("/dev/ptmx");
    $terminal_name = "/dev/pts/" . unpack("I", control($master, 0x80045430, "\0" x 4));
    ($far = open_path($terminal_name, 0402)) >= 0 or give_up($terminal_name);
  }
  $channel->{fd} = $master if $channel->{terminal};
  never_wait($channel->{fd});
  next if !defined $far;
  syscall(93, $far + 0, $uid + 0, $gid + 0);
  $far{$far} = $channel->{name};
}
my $modes = defined $master ? modes_of($master) : undef;

my $images = "/proc/1/fd/5";
my $criu = fork // give_up("fork");
if ($criu == 0) {
  setpgrp;
  say_to(6, "0") or give_up("cgroup");
  my $null = open_path("/dev/null", 2);
  syscall(33, $null, $_) for 0 .. 2;
  exec {"criu"} "criu", "restore", @criu, "-D", $images, "--action-script", "$images/standing", map { ("--inherit-fd", "fd[$_]:$far{$_}") } keys %far
    or give_up("criu");
}
waitpid($criu, 0);
if ($? != 0) { say_to(4, "criu failed\n"); syscall(231, 1) }
shut($_) for keys %far, 5 .. 8;

# The relay has a file that the program shares with its waiting parent too, to tell the position in it: pidfd_getfd(2).
for my $channel (grep { $_->{kind} eq "p" } values %channels) {
  my $process = syscall(434, $program + 0, 0);
  ($channel->{fd} = syscall(438, $process, $channel->{its} + 0, 0)) >= 0 or give_up("descriptor $channel->{its}");
  shut($process);
}
say_to(4, "ready\n");
take(4, 3) or syscall(231, 1);
shut(4);

# Find the descriptors that the job is waiting to read: proc_pid_syscall(5), poll(2), select(2), epoll(7).
sub text_of { open(my $file, "<", $_[0]) or return ""; local $/; return scalar(<$file>) // "" }
sub names_in { opendir(my $directory, $_[0]) or return; return grep { /^\d+$/ } readdir $directory }
sub memory_of {
  my ($task, $address, $length) = @_;
  open(my $memory, "<", "$task/mem") or return "";
  sysseek($memory, $address, 0) && sysread($memory, my $bytes, $length > 65536 ? 65536 : $length) or return "";
  return $bytes;
}
sub awaited_by {
  my ($task) = @_;
  my ($call, @args) = split " ", text_of("$task/syscall");
  return if @args < 6;
  no warnings "portable";
  my ($first, $second, $third) = map { hex } @args;
  return [$first, $third > 65536 ? 65536 : $third, "read"] if $call == 0;
  return [$first, 4096, "read"] if $call == 19 || $call == 275;
  my @fds;
  if ($call == 7 || $call == 271) { @fds = map { my ($fd, $events) = unpack "is"; $events & 1 ? $fd : () } unpack "(a8)*", memory_of($task, $first, 8 * $second) }
  elsif ($call == 23 || $call == 270) { my $set = memory_of($task, $second, ($first + 7) >> 3); @fds = grep { vec($set, $_, 1) } 0 .. 8 * length($set) - 1 }
  elsif ($call == 232 || $call == 281 || $call == 441) { @fds = text_of("$task/fdinfo/$first") =~ /^tfd:\s+(\d+)/mg }
  return map { [$_, 4096, "poll"] } @fds;
}
sub awaited {
  my @tasks = map { my $process = $_; map { "/proc/$process/task/$_" } names_in("/proc/$process/task") } grep { $_ != 1 } names_in("/proc");
  return map { my $task = $_; map { (readlink("$task/fd/$_->[0]") // "") => "$_->[1] $_->[2]" } awaited_by($task) } @tasks;
}

my ($up, $data, $news) = map { stream($_) } 0 .. 2;
my ($broken_pipe, $child_ended, $continued, $stopped, $suspended) = (13, 17, 18, 19, 20);
my $signals = signal_reader($child_ended, $broken_pipe);
my ($status, $is_over, $is_suspended);
my ($continues, $pause, $repeated) = (0, 0, 0);
my ($screen) = grep { $channels{$_}{terminal} && $channels{$_}{kind} eq "w" } keys %channels;

# The real terminal has echoed and edited what was typed. With EXTPROC this one does neither again, whatever modes the program sets: termios(3).
sub with_local_flag { my ($all, $flag) = @_; substr($all, 12, 4, pack("L", unpack("x12 L", $all) & ~0x10000 | $flag)); $all }
sub keep_modes { set_modes($master, with_local_flag($modes, 0x10000)) }
sub tell_modes {
  my $now = with_local_flag(modes_of($master // return) // return, 0);
  return if $now eq $modes;
  $modes = $now;
  send_frame($data, "modes", $screen, unpack("H*", $now)) if defined $screen;
}
keep_modes() if defined $master;

sub drop { my $channel = delete $channels{ $_[0] } or return; shut($channel->{fd}) if !$channel->{terminal} }

sub give_input {
  my ($which, $number, $bytes) = @_;
  my $channel = $channels{$which} or return;
  @$channel{qw(had asked)} = ($number, 0);
  if ($channel->{terminal}) {
    tell_modes();
    keep_modes();
    $bytes = substr($modes, 17 + 4, 1) if $bytes eq "";
  }
  $channel->{bytes} .= $bytes;
  $channel->{is_over} = $bytes eq "";
  $pause = 0;
}

sub obey {
  while (my ($what, $first, $second, $rest) = next_frame($up)) {
    if ($what eq "data") { give_input($first, $second, $rest) }
    elsif ($what eq "count") { @{ $channels{$first} }{qw(had asked)} = ($second, 0) if $channels{$first} }
    elsif ($what eq "close") { drop($first) }
    elsif ($what eq "size") { control($master, 0x5414, pack("H*", $first)) if defined $master }
    elsif ($what eq "modes") { tell_modes(); $modes = pack("H*", $first), keep_modes() if defined $master }
    elsif ($what eq "signal") {
      ($continues, $is_suspended) = ($rest, 0) if $first == $continued;
      $is_suspended = 1 if $first == $suspended;
      kill $first + 0, $second eq "all" || defined $status ? -1 : $program;
    }
  }
}

# A SIGSTOP is reported only as the answer to Ctrl-Z: otherwise it has come from the agent, because the deputy stands already.
sub reap {
  1 while length(take($signals, 128) // "");
  while (1) {
    my $word = "\0" x 4;
    my $pid = syscall(61, -1, $word, 3, 0);
    $is_over = 1 if $pid < 0 && $! != $interrupted;
    last if $pid <= 0;
    next if $pid != $program;
    my $how = unpack("i", $word);
    if (($how & 255) != 127) {
      $status = $how;
      kill $how & 127, -1 if $how & 127;
    }
    elsif ($how >> 8 != $stopped || $is_suspended) { send_frame($news, "stopped", $how >> 8, $continues) }
  }
}

# Returns true if the program has not read all that it was given. A pipe says so by FIONREAD. A terminal says so only on the program's side, which is
# opened for a moment; if that fails, the input is asked for all the same, so that the program does not wait for ever.
sub has_unread {
  my ($channel) = @_;
  return unpack("i", control($channel->{fd}, 0x541B, "\0" x 4) // "") if !$channel->{terminal};
  (my $far = open_path($terminal_name, 04400)) >= 0 or return 0;
  my $ready = select(my $set = bits($far), undef, undef, 0);
  shut($far);
  return $ready > 0;
}

# Input that others share is asked for only while the program waits for it, and only as much: the rest belongs to whoever reads next.
sub ask_for_input {
  my @empty = grep { $channels{$_}{kind} =~ /[ra]/ && $channels{$_}{bytes} eq "" } keys %channels;
  # A process that was woken a moment ago still seems to wait, so this look comes first.
  my %unread = map { $_ => $channels{$_}{kind} eq "r" && has_unread($channels{$_}) } @empty;
  my %awaited = (grep { $channels{$_}{kind} eq "r" } @empty) ? awaited() : ();
  my $is_due = time != $repeated && $news->{bytes} eq "";
  $repeated = time if $is_due;
  for my $which (@empty) {
    my $channel = $channels{$which};
    my $link = $channel->{terminal} ? $terminal_name : readlink "/proc/self/fd/$channel->{fd}";
    my $wish = $channel->{kind} eq "a" ? "65536 read" : $awaited{$link} // 0;
    $wish = 0 if $unread{$which} && $wish =~ /read/;
    send_frame($news, "want", $which, $channel->{had}, $wish) if $wish ne $channel->{asked} || $wish && $is_due && $repeated % 5 == 0;
    $channel->{asked} = $wish;
  }
}

sub outputs { grep { $channels{$_}{kind} eq "w" } keys %channels }

# Passes on what the program has written to a channel. Returns true if the channel has ended.
sub pass_output {
  my ($which) = @_;
  my $channel = $channels{$which} or return 0;
  my $bytes = take($channel->{fd}, 65536) // return 0;
  if ($channel->{terminal}) {
    tell_modes();
    $bytes =~ s/\r\n/\n/g if (unpack("x4 L", $modes) & 5) == 5;
  }
  send_frame($data, "data", $which, 0, $bytes) if length $bytes;
  return $bytes eq "";
}

# The end of a channel follows all that was written before it, to any channel: the deputy needs the error stream to tell of a write that fails.
sub take_output {
  my ($which) = @_;
  pass_output($which) or return;
  drop($which);
  pass_output($_) for outputs();
  send_frame($data, "close", $which);
}

sub tell_positions {
  for my $which (grep { $channels{$_}{kind} eq "p" } keys %channels) {
    my $at = syscall(8, $channels{$which}{fd}, 0, 1);
    send_frame($data, "at", $which, $channels{$which}{had} = $at) if $at >= 0 && $at != $channels{$which}{had};
  }
}

while (1) {
  if (!$is_over) {
    reap();
    send_frame($news, "ended", $status // 9) if $is_over;
    tell_modes();
    tell_positions();
    ask_for_input() if $pause;
  }
  for my $which (grep { $channels{$_}{kind} =~ /[ra]/ } keys %channels) {
    my $channel = $channels{$which};
    if (!give($channel->{fd}, \$channel->{bytes})) { send_frame($data, "close", $which); drop($which) }
    elsif ($channel->{is_over} && $channel->{bytes} eq "") { drop($which) }
  }
  give($_->{fd}, \$_->{bytes}) or $_->{bytes} = "" for $data, $news;
  my @outputs = outputs();
  my @unsent = grep { length $_->{bytes} } $data, $news;
  last if $is_over && !@outputs && !@unsent;
  my $reads = bits($is_over ? () : $signals, $up->{fd} // (), length $data->{bytes} ? () : map { $channels{$_}{fd} } @outputs);
  my $writes = bits(map { $_->{fd} } @unsent, grep { length $_->{bytes} } values %channels);
  # A program that was just served, or has just written, is likely to read soon. One that computes is looked at twice a second.
  my $ready = select($reads, $writes, undef, $pause);
  $pause = $pause > 0.25 ? 0.5 : 2 * $pause || 0.001;
  next if $ready <= 0;
  for my $which (grep { vec($reads, $channels{$_}{fd}, 1) } @outputs) {
    take_output($which);
    $pause = 0.05 if $pause > 0.05;
  }
  next if !defined $up->{fd} || !vec($reads, 0, 1);
  my $bytes = take(0, 65536) // next;
  undef $up->{fd} if $bytes eq "";
  $up->{bytes} .= $bytes;
  obey();
}
$status //= 9;
say_to(3, ($status & 127 ? 128 + ($status & 127) : $status >> 8) . "\n");
