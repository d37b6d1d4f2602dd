# Prints a NIC's counters as `ethtool -S` has them, in lines NAME VALUE, and whether it obeys pause frames
# (linux/ethtool.h). It prints nothing of what the driver does not support. The argument is the interface.
use Linux;

socket(my $socket, AF_INET, SOCK_DGRAM, 0) or die "socket: $!\n";

# Returns the kernel's answer to a request, which has $room more bytes for it.
sub ask {
  my ($request, $room) = @_;
  my $data = $request . "\0" x $room;
  return $data if ioctl($socket, SIOCETHTOOL, my $ifreq = pack("a16 P x24", $ARGV[0], $data));
  $! == EOPNOTSUPP or $! == ENODEV or die "$!\n";
  return;
}

my $pause = ask(pack("L", ETHTOOL_GPAUSEPARAM), 12);
print "obeys_pauses ", unpack("x8 L", $pause), "\n" if $pause;

my $sets = ask(pack("L x4 Q", ETHTOOL_GSSET_INFO, 1 << ETH_SS_STATS), 4) or exit;
my $count = unpack("x16 L", $sets) or exit;
# The kernel ignores the size of a buffer, and the number of counters grows when the NIC gets more queues.
my $most = $count + 65536;
my $names = ask(pack("L L x4", ETHTOOL_GSTRINGS, ETH_SS_STATS), 32 * $most) or exit;
my $values = ask(pack("L x4", ETHTOOL_GSTATS), 8 * $most) or exit;
my @values = unpack("x4 L/Q", $values);
print "$_ ", shift(@values) // 0, "\n" for unpack("x8 L/(Z32)", $names);
