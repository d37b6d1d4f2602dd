# Takes a write lease on a file (fcntl(2)) until standard input closes. With "yields", it gives the lease up when asked.
use strict;
use warnings;
use Fcntl qw(F_SETLEASE F_UNLCK F_WRLCK);

my ($path, $manner) = @ARGV;
open(my $file, '<', $path) or die "$path: $!";
$SIG{IO} = $manner eq 'yields' ? sub { fcntl($file, F_SETLEASE, F_UNLCK) } : 'IGNORE';
fcntl($file, F_SETLEASE, F_WRLCK) or die "no lease on $path: $!";
syswrite(STDOUT, "leased\n");
1 until defined sysread(STDIN, my $byte, 1);
