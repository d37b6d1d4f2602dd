# The program that replaces an adopted process at home, keeping its PID, parent, terminal and shared descriptors.
# It talks to the agent through the same FIFOs as mosrun, and through them to relay.pl. Follows frames.pl.
# Arguments: the deputies' directory, the original nice value if it was changed, the channels. $SHOWN and $NAME hold
# what ps showed for the program. All signals are blocked at the start, so none is lost.
my ($place, $nice, @words) = @ARGV;
my ($shown, $name) = @ENV{qw(SHOWN NAME)};
$0 = $shown;
syscall(157, 15, $name);
my %channels = map { /^(\w)(\d+)(t?)$/ ? ("$1$2" => {kind => $1, fd => $2, terminal => $3, answers => 0, wanted => 0}) : () } @words;
my ($terminal) = map { $_->{fd} } grep { $_->{terminal} } values %channels;

# The program's timers and files belong to its copy now. A pipe that stayed open here would keep its reader waiting.
my $never = "\0" x 32;
syscall(38, $_, $never, 0) for 0 .. 2;
my %kept = map { $_ => 1 } 2, map { $_->{fd} } values %channels;
opendir(my $open, "/proc/self/fd") or die "farm: /proc/self/fd: $!\n";
my @open = grep { /^\d+$/ && !$kept{$_} } readdir $open;
closedir $open;
shut($_) for @open;
while ((my $fd = open_path("/dev/null", 2)) >= 0) { if ($fd > 2) { shut($fd); last } }

# SIGTTIN and SIGTTOU stay the kernel's: it stops this process for using the terminal from the background, as it would have stopped the program.
my ($child_ended, $continued, $window_changed, $from_kernel) = (17, 18, 28, 0x80);
my @passed = grep { $_ != 21 && $_ != 22 } 1 .. 64;
my %keys = map { $_ => 1 } 1, 2, 3, 20;
my $signals = signal_reader(@passed);
my ($up, $data, $news) = map { stream() } 1 .. 3;
my $broken_pipe = 32;
my ($told, $result, $has_failed, $ended, %sent, $blocked, $pending);
my $continues = 0;

sub tell_agent { my $line = "@_\n"; syscall(1, $told, $line, length $line) }
sub is_in_front { unpack("i", control($_[0], 0x540f, "\0" x 4) // pack("i", getpgrp)) == getpgrp }
sub complain { my $text = $_[0]; syscall(8, 2, 0, 2); give(2, \$text) }

sub raise {
  my ($signal) = @_;
  my $default = "\0" x 32;
  syscall(13, $signal + 0, $default, 0, 8);
  block(grep { $_ != $signal } @passed);
  kill $signal, $$;
  block(@passed);
}

# Ends as the program has ended. A core file would be of this process, not of the program.
sub end_with {
  my ($status) = @_;
  syscall(157, 4, 0);
  raise($status & 127) if $status & 127;
  syscall(231, $status >> 8 || ($has_failed ? 1 : 0));
}

sub tell_terminal {
  return if !defined $terminal;
  send_frame($up, "size", unpack("H*", control($terminal, 0x5413, "\0" x 8) // return));
  send_frame($up, "modes", unpack("H*", modes_of($terminal) // return)) if $_[0] && is_in_front($terminal);
}

# Opens the FIFOs in the order of mosrun, which waits for an agent. This process reads its own input FIFO, so that the bytes in it outlast an agent.
sub connect_agent {
  my @old = grep { defined } $told, $up->{fd}, $up->{reader};
  ($told, $up->{fd}, $up->{reader}, $result, $data->{fd}, $news->{fd}) = map {
    my $fd;
    1 while ($fd = open_path("$place/$$/$_->[0]", $_->[1])) < 0 && $! == $interrupted;
    if ($fd < 0) { complain("farm: the agent knows nothing of this adopted program any more\n"); end_with(9) }
    $fd;
  } [ctl => 1], [in => 1], [in => 0], [ret => 0], [out => 0], [err => 0];
  shut($_) for @old;
  setpriority(0, 0, $nice) if length $nice;
  $nice = "";
  tell_agent("ready", "separate");
  # A killed agent may have passed on the beginning of a frame only, which would spoil the next one.
  $up->{bytes} .= "\n";
  send_frame($up, "count", $_, $channels{$_}{answers}) for grep { $channels{$_}{kind} =~ /[ra]/ } keys %channels;
}

sub go_on {
  send_frame($up, "signal", $continued, "all", ++$continues);
  tell_agent("signal", "CONT");
  tell_terminal(0);
}

# A key of the terminal is meant for the program with its children, kill(1) for the program alone. Other signals of the kernel are about this process.
sub pass_signals {
  while (length(my $record = take($signals, 128) // "")) {
    my ($signal, undef, $code, $sender) = unpack("LllL", $record);
    if ($signal == $child_ended) { 1 while waitpid(-1, 1) > 0 }
    elsif ($signal == $continued) { go_on() }
    elsif ($code > 0 ? $keys{$signal} || $signal == $window_changed : $sender != $$) {
      tell_terminal(0) if $signal == $window_changed;
      $sent{$signal} = 1;
      send_frame($up, "signal", $signal, $code == $from_kernel ? "all" : "one");
    }
  }
}

# The kernel does not stop a process that no shell could wake again; then the program goes on, too.
sub stop_as {
  my ($signal, $heard) = @_;
  pass_signals();
  return if $heard != $continues;
  raise($signal);
  pass_signals();
  go_on() if $heard == $continues;
}

sub drop { my $channel = delete $channels{ $_[0] } or return; shut($channel->{fd}) if !$channel->{terminal} }

sub hear_news {
  while (my ($what, $first, $second, $rest) = next_frame($news)) {
    if ($what eq "want") {
      my $channel = $channels{$first} or next;
      my ($count, $how) = split / /, $rest;
      @$channel{qw(wanted how)} = ($count, $how) if $second == $channel->{answers};
    }
    elsif ($what eq "stopped") { stop_as($first, $second) }
    elsif ($what eq "ended") { $ended = $first }
    elsif ($what eq "text") { complain($first) }
  }
}

# The program takes its write for done. It learns of a closed pipe by its next one; any other error is told here, and the program does not end well.
sub refuse_output {
  my ($which) = @_;
  if ($! != $broken_pipe) { $has_failed = 1; complain("$name: write error: $!\n") }
  send_frame($up, "close", $which);
  drop($which);
}

# Writes output in the order in which it came. A full pipe holds up all output, as it would have held up the program.
sub write_output {
  while (1) {
    if (defined $blocked) {
      if (!give($channels{$blocked}{fd}, \$pending)) { refuse_output($blocked) }
      elsif (length $pending) { return }
      undef $blocked;
    }
    my ($what, $which, $value, $bytes) = next_frame($data) or return;
    my $channel = $channels{$which} or next;
    if ($what eq "data") { ($blocked, $pending) = ($which, $bytes) }
    elsif ($what eq "close") { drop($which) }
    elsif ($what eq "modes") { set_modes($channel->{fd}, pack("H*", $value)) }
    elsif ($what eq "at") { syscall(8, $channel->{fd} + 0, $value + 0, 0) }
  }
}

sub answer {
  my ($which) = @_;
  my $channel = $channels{$which} or return;
  my $bytes = $channel->{wanted} ? take($channel->{fd}, $channel->{wanted}) : undef;
  return if !defined $bytes;
  $channel->{wanted} = 0;
  send_frame($up, "data", $which, ++$channel->{answers}, $bytes);
}

# Returns true if a channel may be read now. Reading nothing from the background lets the kernel stop this process.
sub is_readable {
  my ($channel) = @_;
  return 1 if !$channel->{terminal} || is_in_front($channel->{fd});
  return $channel->{how} eq "read" && syscall(0, $channel->{fd} + 0, 0, 0) < 0 && !is_passing();
}

select(undef, undef, undef, 0.02) while -e "$place/new.$$";
connect_agent();
tell_terminal(1);
while (1) {
  pass_signals();
  write_output();
  give($up->{fd}, \$up->{bytes});
  if (!defined $blocked && !defined $data->{fd} && !defined $news->{fd}) {
    my $line = take($result, 16) // next;
    end_with($ended // ($line > 128 ? $line - 128 : $line << 8)) if length $line;
    shut($result);
    connect_agent();
    next;
  }
  my @wanted = grep { $channels{$_}{wanted} } keys %channels;
  my @inputs = grep { is_readable($channels{$_}) } @wanted;
  my @streams = grep { defined $_->{fd} } $news, defined $blocked ? () : $data;
  my $reads = bits($signals, map { $_->{fd} } @streams, @channels{@inputs});
  my $writes = bits(length $up->{bytes} ? $up->{fd} : (), defined $blocked ? $channels{$blocked}{fd} : ());
  # A program that was killed from here does not wait for a reader of its output.
  my $is_killed = defined $ended && $sent{ $ended & 127 } && defined $blocked;
  my $ready = select($reads, $writes, undef, $is_killed || @inputs < @wanted ? 0.5 : undef);
  end_with($ended) if $ready == 0 && $is_killed;
  next if $ready <= 0;
  for my $stream (grep { vec($reads, $_->{fd}, 1) } @streams) {
    my $bytes = take($stream->{fd}, 65536) // next;
    $stream->{bytes} .= $bytes;
    if ($bytes eq "") { shut($stream->{fd}); undef $stream->{fd} }
  }
  hear_news();
  answer($_) for grep { vec($reads, $channels{$_}{fd}, 1) } @inputs;
}
