# The gate: a proxy to which the firewall redirects the pupils' web connections while only some sites are open.
# It reads the name of the site from the first bytes, and connects to that name, whichever address the program wanted.
use strict;
use warnings;
use IO::Select;
use IO::Socket::IP;
use POSIX ();

my $max_connections  = 500;
my $max_head_bytes   = 20_000;
my $greeting_seconds = 20;

# The running gate: its process group, and its sites.
my ($gate_pid, $gate_sites) = (undef, '');

# Runs a gate for these sites as the user $uid, or none without sites. A change ends its connections.
sub keep_gate {
    my ($port, $uid, @sites) = @_;
    return if $gate_sites eq "@sites";
    if (defined $gate_pid) {
        kill 'KILL', -$gate_pid;
        waitpid $gate_pid, 0;
    }
    ($gate_pid, $gate_sites) = (undef, '');
    return if !@sites;
    my $listener = IO::Socket::IP->new(LocalHost => '127.0.0.1', LocalPort => $port, Listen => 128, ReuseAddr => 1)
      or die "cannot listen on port $port: $!\n";
    my $pid = fork // die "cannot start the gate: $!\n";
    POSIX::setpgid($pid, $pid);
    if ($pid == 0) {
        eval { become($uid); serve_gate($listener, @sites); 1 } or print STDERR $@;
        POSIX::_exit(1);
    }
    ($gate_pid, $gate_sites) = ($pid, "@sites");
}

sub become {
    my ($uid) = @_;
    setpriority 0, 0, 0;
    $) = "$uid $uid";
    POSIX::setgid($uid) and POSIX::setuid($uid) or die "Cannot become user $uid: $!\n";
}

sub serve_gate {
    my ($listener, @sites) = @_;
    my $connections = 0;
    while (1) {
        my $client = $listener->accept or next;
        $connections-- while waitpid(-1, POSIX::WNOHANG) > 0;
        next if $connections >= $max_connections;
        my $pid = fork // next;
        $connections++;
        next if $pid != 0;
        close $listener;
        # A greeting that is cut short makes `unpack` die, and is refused like any other.
        POSIX::_exit(eval { pass_on($client, @sites); 1 } ? 0 : 1);
    }
}

sub pass_on {
    my ($client, @sites) = @_;
    alarm $greeting_seconds;
    my $head = '';
    while (!is_whole($head)) {
        return if length $head > $max_head_bytes || !sysread $client, $head, 4096, length $head;
    }
    my $is_tls = $head =~ /^\x16/;
    my $name   = lc($is_tls ? server_name($head) : ($head =~ /^Host:[ \t]*([^\s:]+)/mi)[0] // '');
    if ($name !~ /\A[\w.-]+\z/a || !grep { $name =~ /(?:\A|\.)\Q$_\E\z/ } @sites) {
        print $client "HTTP/1.1 403 Forbidden\r\nConnection: close\r\nContent-Length: 0\r\n\r\n" if !$is_tls;
        return;
    }
    my $site = IO::Socket::IP->new(PeerHost => $name, PeerPort => $is_tls ? 443 : 80) or return;
    alarm 0;
    print $site $head;
    relay($client, $site);
}

# Returns true once there is a record of TLS (RFC 8446 5.1), or the head of an HTTP request.
sub is_whole {
    my ($head) = @_;
    return $head =~ /\r\n\r\n/ if $head !~ /^\x16/;
    return length $head >= 5 && length $head >= 5 + unpack 'x3 n', $head;
}

# Returns the server_name of a ClientHello (RFC 8446 4.1.2, RFC 6066 3), or '' if it has none.
sub server_name {
    my ($hello)    = @_;
    my ($list)     = unpack 'x5 x4 x2 x32 C/x n/x C/x n/a', $hello;
    my %extensions = unpack '(n n/a)*', $list;
    return defined $extensions{0} ? scalar unpack 'x2 x n/a', $extensions{0} : '';
}

sub relay {
    my ($one, $other) = @_;
    my $open = IO::Select->new($one, $other);
    while (my @readable = $open->can_read) {
        for my $from (@readable) {
            my $to = $from == $one ? $other : $one;
            if (sysread $from, my $bytes, 65_536) {
                print $to $bytes or return;
            } else {
                shutdown $to, 1;
                $open->remove($from);
            }
        }
    }
}

1;
