# Serves the file on descriptor 3 to the NBD client on stdin and stdout, until the connection ends.
# Keepalive probes end the connection of a node that has rebooted at once, and that of a silent one after an hour.
# Node.js would allow only ten seconds of silence.
use strict;
use warnings;
use Socket qw(IPPROTO_TCP SOL_SOCKET SO_KEEPALIVE TCP_KEEPCNT TCP_KEEPIDLE TCP_KEEPINTVL TCP_NODELAY);

for my $option ([TCP_KEEPIDLE, 30], [TCP_KEEPINTVL, 30], [TCP_KEEPCNT, 120], [TCP_NODELAY, 1]) {
    setsockopt(STDIN, IPPROTO_TCP, $option->[0], $option->[1]) or die "setsockopt: $!\n";
}
setsockopt(STDIN, SOL_SOCKET, SO_KEEPALIVE, 1) or die "setsockopt: $!\n";
# nbdkit 1.32 takes a file without a name only from a directory, so the client asks for the export `3`.
# With --single it exits with its parent, so this process stays.
exit(system('nbdkit', '--single', '--threads', '4', 'file', 'dir=/dev/fd') == 0 ? 0 : 1);
