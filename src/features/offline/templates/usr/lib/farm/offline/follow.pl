# Follows a state of the server, and confirms each one: src/features/offline/node-states.ts. It needs only perl-base.
# A state is lines of words. The first word of a line is its key.
use strict;
use warnings;
use Socket;
require '/usr/lib/farm/accounts.pl';

# The server answers within 20 s.
my $timeout_seconds = 25;

# Calls $apply with each answer of the server, so at least every 20 s. Never returns.
sub follow_server {
    my ($path, $apply) = @_;
    local $ENV{PATH} = '/usr/sbin:/usr/bin:/sbin:/bin';
    my $supervisor = delete $ENV{NOTIFY_SOCKET};
    my ($applied, $failure, $outage) = ('', '', '');
    while (1) {
        my $answer = eval { post_within($timeout_seconds, $path, $applied, $failure) };
        if (!defined $answer) {
            print STDERR $@ if $@ ne $outage;
            $outage = $@;
            sleep 1;
            next;
        }
        $outage = '';
        my ($stamp, $text) = split /\n/, $answer, 2;
        my $error = eval { $apply->(parse_state($text // ''), $text // ''); 1 } ? '' : $@ =~ s/\n.*//sr;
        print STDERR "$error\n" if $error ne '' && $error ne $failure;
        ($applied, $failure) = ($stamp, $error);
        tell_ready($supervisor) if defined $supervisor;
        undef $supervisor;
    }
}

# Returns the words of each key.
sub parse_state {
    my ($text) = @_;
    my %state;
    for my $line (split /\n/, $text) {
        my ($key, @words) = split ' ', $line;
        push @{ $state{$key} }, @words;
    }
    return \%state;
}

sub words_of {
    my ($state, $key) = @_;
    return @{ $state->{$key} // [] };
}

# sd_notify(3)
sub tell_ready {
    my ($address) = @_;
    socket my $socket, AF_UNIX, SOCK_DGRAM, 0 or die "Cannot create a socket: $!\n";
    send $socket, 'READY=1', 0, pack_sockaddr_un($address =~ s/^@/\0/r) or die "Cannot tell systemd: $!\n";
}

# Replaces a file that every user may read.
sub publish {
    my ($path, $text) = @_;
    open my $file, '>', "$path.new" or die "cannot write $path: $!\n";
    print $file $text;
    close $file and chmod 0644, "$path.new" and rename "$path.new", $path or die "cannot write $path: $!\n";
}

sub run {
    my @command = @_;
    system(@command) == 0 or die "$command[0] has failed\n";
}

1;
