# Mounts an export of the agent over NFS. Arguments: the mount point, the source, the mount options.
# It mounts from inside a chroot, where the kernel's lock manager cannot reach /run/rpcbind.sock. Otherwise it would
# register there in place of the lock manager that the shared paths need.
use Linux;

my ($at, $source, $words, $target, $type) = (@ARGV, "/", "nfs");
my %flag_of = (nosuid => MS_NOSUID, sync => MS_SYNCHRONOUS);
my $flags = MS_NODEV;
$flags |= $flag_of{$_} // 0 for split /,/, $words;
my $options = join ",", grep { !$flag_of{$_} } split /,/, $words;
chroot $at or die "$at: $!\n";
syscall(SYS_mount, $source, $target, $type, $flags, $options) == 0 or die "$!\n";
