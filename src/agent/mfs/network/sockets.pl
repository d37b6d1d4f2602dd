# Configures the network namespace in which /mfs or job roots are mounted, and passes a TCP and a UDP socket to the agent.
# Argument: the TCP port. Descriptor 3 is a Node.js IPC channel; a Node.js child would take a second longer to start on
# an old machine. Uses rtnetlink(7), because an image need not have ip(8).
use Socket qw(INADDR_ANY pack_sockaddr_in);
use Linux;

my $port = $ARGV[0] + 0;
my $loopback_index = 1;
socket(my $kernel, AF_NETLINK, SOCK_RAW, NETLINK_ROUTE) or die "netlink: $!\n";

sub configure {
  my ($what, $type, $flags, $body) = @_;
  my $answer;
  syswrite($kernel, pack("L S S x8 a*", 16 + length $body, $type, NLM_F_REQUEST | NLM_F_ACK | $flags, $body))
    && sysread($kernel, $answer, 999)
    or die "$what: $!\n";
  $! = -unpack("x16 l", $answer);
  die "$what: $!\n" if $! != 0;
}

configure("ip link set lo up", RTM_NEWLINK, 0, pack("x4 l L L", $loopback_index, IFF_UP, IFF_UP));
# The route has no source address, so each connection comes from its destination address. The agent sees by this which
# root is calling, and its own calls come from that root's server.
my $route = pack("C8 x4", AF_INET, 9, 0, 0, RT_TABLE_LOCAL, RTPROT_BOOT, RT_SCOPE_HOST, RTN_LOCAL)
  . pack("S S C4", 8, RTA_DST, 127, 128, 0, 0)
  . pack("S S l", 8, RTA_OIF, $loopback_index);
configure("ip route replace local 127.128.0.0/9 dev lo", RTM_NEWROUTE, NLM_F_CREATE | NLM_F_REPLACE, $route);

open(my $agent, "+<&=", 3) or die "the agent: $!\n";

sub send_socket {
  my ($socket, $kind) = @_;
  my $text = qq({"cmd":"NODE_HANDLE",$kind,"msg":0}\n);
  my $iovec = pack("P L!", $text, length $text);
  my $rights = pack("L! i i i x![L!]", length pack("L! i3"), SOL_SOCKET, SCM_RIGHTS, fileno $socket);
  my $message = pack("L! L! P L! P L! L!", 0, 0, $iovec, 1, $rights, length $rights, 0);
  syscall(SYS_sendmsg, 3, $message, 0) > 0 or die "sendmsg: $!\n";
  <$agent>;
}

socket(my $listener, AF_INET, SOCK_STREAM, 0) or die "socket: $!\n";
setsockopt($listener, SOL_SOCKET, SO_REUSEADDR, 1);
bind($listener, pack_sockaddr_in($port, INADDR_ANY)) && listen($listener, 128) or die "port $port: $!\n";
socket(my $datagrams, AF_INET, SOCK_DGRAM, 0) or die "socket: $!\n";
bind($datagrams, pack_sockaddr_in(0, INADDR_ANY)) or die "bind: $!\n";
send_socket($datagrams, '"type":"dgram.Socket","dgramType":"udp4"');
send_socket($listener, '"type":"net.Server"');
