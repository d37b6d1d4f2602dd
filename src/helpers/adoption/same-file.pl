# Reads lines of two PIDs and two descriptors, and prints 1 if they share an open file description, else 0: kcmp(2).
use Linux;

while (<STDIN>) {
  my @numbers = map { $_ + 0 } split;
  my $order = syscall(SYS_kcmp, @numbers[0, 1], 0, @numbers[2, 3]);
  die "kcmp: $!\n" if $order < 0 && $! != ESRCH && $! != EBADF;
  print $order == 0 ? 1 : 0;
}
