# Fills MEBIBYTES of memory with random bytes, hex digits or whole numbers below a million, and rewrites RATE MB/s of them, page after page. Writes the true rate to PROGRESS.
#   perl job.pl MEBIBYTES random|hex|numbers RATE PROGRESS
use strict;
use warnings;

# Returns the time of CLOCK_MONOTONIC, which continues across a migration. perl-base has no Time::HiRes, so clock_gettime(2) is called by its number on x86-64.
sub now { my $time = pack 'qq', 0, 0; syscall 228, 1, $time; my ($s, $ns) = unpack 'qq', $time; return $s + $ns / 1e9; }

my ($mebibytes, $kind, $rate, $progress) = @ARGV;
my $block = 2**20;
my $size = $mebibytes * $block;
open my $source, '<', '/dev/urandom' or die $!;
read $source, my $pattern, $kind eq 'hex' ? $block / 2 : $block;
$pattern = unpack 'H*', $pattern if $kind eq 'hex';
$pattern = pack 'q*', map { int rand 1e6 } 1 .. $block / 8 if $kind eq 'numbers';
my $memory = '';
vec($memory, $size - 1, 8) = 1;
substr($memory, $_ * $block, $block, $pattern) for 0 .. $mebibytes - 1;

sub say_so {
  open my $file, '>', "$progress.new" or die $!;
  print $file @_, "\n";
  close $file;
  rename "$progress.new", $progress;
}

my $piece = 64 * 1024;
my ($at, $written, $began) = (0, 0, now);
my ($all, $told, $since) = (0, 0, now);
say_so("ready $$");
for (;;) {
  # After a pause the job does not catch up: it would write everything at once.
  my $now = now;
  my $due = $rate * 1e6 * ($now - $began);
  if ($due > $written + $rate * 1e6) { $began = $now - $written / ($rate * 1e6) if $rate > 0; $due = $written; }
  while ($written < $due) {
    my $from = int(rand(($block - $piece) / 2));
    substr($memory, $at, $piece, substr($pattern, $from, $piece));
    $at = ($at + $piece) % $size;
    $written += $piece;
    $all += $piece;
  }
  select undef, undef, undef, 0.05;
  next if $told || $now < $since + 3;
  $told = 1;
  say_so(sprintf 'rate %.1f', $all / ($now - $since) / 1e6);
}
