# Appends 1, 2, 3 and so on to files that it opens only once, until /tmp/enough exists. Any failed call ends it.
use strict;
use warnings;
use IO::Handle;

my @files = map { open(my $file, '>>', $_) or die "open $_: $!\n"; $file } @ARGV;
for (my $count = 1; !-e '/tmp/enough'; $count++) {
    for my $file (@files) {
        syswrite($file, "$count\n") or die "write: $!\n";
        $file->sync or die "fsync: $!\n";
    }
    select undef, undef, undef, 0.5;
}
close $_ or die "close: $!\n" for @files;
