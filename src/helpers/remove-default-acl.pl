# Removes the default ACL of a directory, if it has one. Arguments: the system call number of removexattr(2), the path.
use Linux;

my ($removexattr, $path, $name) = (@ARGV, "system.posix_acl_default");
syscall($removexattr + 0, $path, $name) == 0 || $! == ENODATA || $! == EOPNOTSUPP
  or die "cannot remove the default ACL of $path: $!\n";
