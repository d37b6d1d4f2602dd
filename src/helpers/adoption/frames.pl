# Code shared by deputy.pl and relay.pl, and put in front of each: system calls, signalfd, and their frames.
# A frame is one line, so the stream resynchronizes after a killed agent has lost bytes; its number reveals duplicates.
# System call numbers are those of x86-64. No modules are used: each costs an old machine a tenth of a second.
use strict;
my ($interrupted, $try_again) = (4, 11);
sub is_passing { $! == $interrupted || $! == $try_again }
sub shut { syscall(3, $_[0] + 0) }
sub open_path { my $path = $_[0]; syscall(2, $path, $_[1] + 0) }
sub control { my ($fd, $request, $bytes) = @_; syscall(16, $fd + 0, $request + 0, $bytes) < 0 ? undef : $bytes }
sub modes_of { control($_[0], 0x5401, "\0" x 36) }
sub set_modes { control($_[0], 0x5402, $_[1]) }

# Returns the bytes that were read: none at the end or after an error, undef if there are none yet.
sub take {
  my $bytes = "\0" x ($_[1] || 1);
  my $count = syscall(0, $_[0] + 0, $bytes, $_[1] + 0);
  return $count >= 0 ? substr($bytes, 0, $count) : is_passing() ? undef : "";
}
sub bits { my $set = ""; vec($set, $_, 1) = 1 for @_; $set }

# Writes as much of the buffer as the descriptor takes without waiting. Returns false if it takes nothing ever again.
sub give {
  my ($fd, $buffer) = @_;
  while (length $$buffer && select(undef, my $free = bits($fd), undef, 0) > 0) {
    my $piece = substr($$buffer, 0, 4096);
    my $count = syscall(1, $fd + 0, $piece, length $piece);
    return is_passing() if $count < 0;
    substr($$buffer, 0, $count, "");
  }
  return 1;
}
sub signal_set { my $set = "\0" x 8; vec($set, $_ - 1, 1) = 1 for @_; $set }
sub block { my $set = signal_set(@_); syscall(14, 2, $set, 0, 8) }

# Blocks these signals and no others, and returns a descriptor from which they are read: signalfd(2).
sub signal_reader { block(@_); my $set = signal_set(@_); syscall(289, -1, $set, 8, 04000) }

sub send_frame {
  my ($stream, @words) = @_;
  my $body = join " ", @words;
  $body =~ s/\\/\\b/g;
  $body =~ s/\n/\\n/g;
  $stream->{bytes} .= "\1" . ++$stream->{number} . " " . length($body) . " $body\n";
}

# Returns the words of the next whole frame: its name, two more words, and the rest. A line of the agent itself has the name "text".
sub next_frame {
  my ($stream) = @_;
  while ((my $end = index($stream->{bytes}, "\n")) >= 0) {
    my $line = substr($stream->{bytes}, 0, $end + 1, "");
    my ($number, $length, $body) = $line =~ /\A\x01(\d+) (\d+) (.*)\n\z/s or return ("text", $line);
    next if $length != length $body || $number <= $stream->{number};
    $stream->{number} = $number;
    $body =~ s/\\n/\n/g;
    $body =~ s/\\b/\\/g;
    return split / /, $body, 4;
  }
  return;
}
sub stream { return {fd => $_[0], bytes => "", number => 0} }
