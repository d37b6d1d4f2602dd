# Loads the nftables table that cuts a node's pupils off: nft(8).
use strict;
use warnings;
require '/usr/lib/farm/offline/follow.pl';
require '/usr/lib/farm/offline/site-gate.pl';

# The user that serves the pieces of the image, and that runs the gate.
my $nobody = 65534;

# The rules that each table was last given.
my %loaded;

# Makes the table follow the state. Its arguments:
#   table      its name
#   gate_port  the port of its gate for sites, below 1024
#   priority   of its redirection to the gate; the lowest wins
#   is_strict  true closes this node's own services too, such as CUPS
sub apply_firewall {
    my ($state, %firewall) = @_;
    my $rules = rules_of($state, %firewall);
    if (!grep { -x "$_/nft" } split /:/, $ENV{PATH}) {
        return if $rules eq '';
        die "its image has no nftables\n";
    }
    load_table($firewall{table}, $rules);
    keep_gate($firewall{gate_port}, $nobody, words_of($state, 'sites'));
}

# One transaction replaces the table, so no packet slips through in between.
sub load_table {
    my ($table, $rules) = @_;
    return if defined $loaded{$table} && $loaded{$table} eq $rules;
    local $SIG{PIPE} = 'IGNORE';
    open my $nft, '|-', 'nft', '-f', '-' or die "cannot run nft: $!\n";
    print $nft "table inet $table\ndelete table inet $table\n", $rules eq '' ? '' : "table inet $table {\n$rules}\n";
    close $nft or die "nft has refused the rules\n";
    $loaded{$table} = $rules;
}

sub set_of { return '{ ' . join(', ', @_) . ' }' }

sub rules_of {
    my ($state, %firewall) = @_;
    my $is_offline = words_of($state, 'internet');
    return '' if !$is_offline && !words_of($state, 'printing');
    # A packet of the kernel, as for NFS, has no owner and does not match.
    my $pupil = 'meta skuid >= 1000 meta skuid != ' . set_of($nobody, words_of($state, 'teachers'));
    my @chains = (
        chain('refuse', 'meta l4proto tcp reject with tcp reset', 'reject'),
        chain('pupil', loopback_rules(%firewall), $is_offline ? offline_rules($state) : printing_rules()),
    );
    my @output = ('type filter hook output priority filter; policy accept', "$pupil jump pupil");
    return join '', @chains, chain('output', @output) if !$is_offline;

    my $servers = set_of(words_of($state, 'servers'));
    unshift @chains, "set sending { type inet_service; flags dynamic, timeout; timeout 5m; }\n";
    push @chains, chain('output', @output, 'update @sending { udp sport }'),
      chain(
        'input',
        'type filter hook input priority filter; policy accept',
        'iif lo accept',
        "ip saddr $servers accept",
        # sshd's socket is root's, and a friend could lend the internet through it.
        'tcp dport 22 goto refuse',
        # A film would go on arriving, since it needs no answer.
        'udp dport >= 1024 udp dport != @sending drop',
      );
    push @chains,
      chain(
        'sites',
        "type nat hook output priority $firewall{priority}; policy accept",
        'oif lo accept',
        "ip daddr $servers accept",
        "meta nfproto ipv4 $pupil tcp dport { 80, 443 } redirect to :$firewall{gate_port}",
      ) if words_of($state, 'sites');
    return join '', @chains;
}

sub chain {
    my ($name, @rules) = @_;
    return "chain $name {\n" . join('', map { "$_;\n" } @rules) . "}\n";
}

# A packet that was redirected to the gate still has its former interface here.
sub loopback_rules {
    my %firewall = @_;
    return (
        "ip daddr 127.0.0.1 tcp dport $firewall{gate_port} accept",
        $firewall{is_strict} ? 'tcp dport < 1024 fib daddr type local goto refuse' : (),
        'oif lo accept',
        'ip daddr 127.0.0.1 accept',
    );
}

sub printing_rules { return 'tcp dport { 515, 631, 9100 } goto refuse' }

sub offline_rules {
    my ($state)      = @_;
    my $servers      = set_of(words_of($state, 'servers'));
    my @name_servers = words_of($state, 'sites') ? (text_of('/etc/resolv.conf') // '') =~ /^nameserver\s+([\d.]+)\s*$/mg : ();
    return (
        "ip daddr $servers tcp dport " . set_of(words_of($state, 'server-ports')) . ' accept',
        # The packets of a tunnel keep the owner of those that they carry.
        "ip daddr $servers udp dport " . set_of(words_of($state, 'tunnel-port')) . ' accept',
        @name_servers ? 'ip daddr ' . set_of(@name_servers) . ' meta l4proto { tcp, udp } th dport 53 accept' : (),
        'goto refuse',
    );
}

1;
