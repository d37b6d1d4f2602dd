# Answers requests about POSIX ACLs, one line each, until standard input ends. A reply is an errno value and hex data.
#   access PATH, default PATH: reads that ACL. The data is empty if there is none.
#   both PATH DIRECTORY: the length of PATH's access ACL (4 bytes, big-endian), that ACL, and DIRECTORY's default ACL.
#   replace PATH HEX: sets the access ACL, and with it the mode.
#   rights PATH UID GID...: one byte with the rights (rwx) that the kernel grants this user. Needs root and Linux 5.8.
# Arguments: the system call numbers of getxattr(2) and setxattr(2).
use Linux;

# A service manager signals all processes at once, and the server still answers requests while it shuts down.
$SIG{$_} = "IGNORE" for qw(INT TERM HUP);
my ($getxattr, $setxattr) = map { $_ + 0 } @ARGV;
my $buffer = "\0" x XATTR_SIZE_MAX;

sub read_acl {
  my ($path, $kind) = @_;
  my $name = "system.posix_acl_$kind";
  # The kernel clears as many bytes as it is offered, so the first call only asks whether there is an ACL.
  my $size = syscall($getxattr, $path, $name, 0, 0);
  $size = syscall($getxattr, $path, $name, $buffer, length $buffer) if $size > 0;
  return (0, substr($buffer, 0, $size)) if $size >= 0;
  return ($! == ENODATA || $! == EOPNOTSUPP ? 0 : $! + 0, "");
}

sub read_both {
  my ($path, $directory) = @_;
  my ($errno, $access) = read_acl($path, "access");
  my ($directory_errno, $default) = read_acl($directory, "default");
  return ($errno || $directory_errno, pack("N/a* a*", $access, $default));
}

sub replace_acl {
  my ($path, $hex) = @_;
  my ($name, $acl) = ("system.posix_acl_access", pack("H*", $hex));
  return (syscall($setxattr, $path, $name, $acl, length $acl, 0) == 0 ? 0 : $! + 0, "");
}

# setfsuid(2) and setfsgid(2) report no error, but return the previous ID.
sub set_id {
  my ($call, $id) = @_;
  syscall($call, $id);
  return (syscall($call, $id) & 0xffffffff) == $id;
}

sub become {
  my ($uid, $gid, @groups) = map { $_ + 0 } @_;
  my $list = pack("L*", @groups);
  return syscall(SYS_setgroups, scalar @groups, $list) == 0 && set_id(SYS_setfsgid, $gid) && set_id(SYS_setfsuid, $uid);
}

sub granted_rights {
  my ($file) = @_;
  my ($granted, $empty) = (0, "");
  for my $right (4, 2, 1) {
    # Write access to a directory is of use only together with search access, and one ACL entry must grant both.
    my $wanted = $right == 2 && -d $file ? 3 : $right;
    if (syscall(SYS_faccessat2, fileno $file, $empty, $wanted, AT_EACCESS | AT_EMPTY_PATH) == 0) { $granted |= $right }
    elsif ($! != EACCES && $! != EROFS) { return ($! + 0, "") }
  }
  return (0, chr $granted);
}

sub rights_of {
  my ($path, @user) = @_;
  my @own = ($>, split(" ", $)));
  sysopen(my $file, $path, O_PATH) or return ($! + 0, "");
  my @reply = become(@user) ? granted_rights($file) : (EACCES, "");
  become(@own) or exit 1;
  return @reply;
}

my %handlers = (rights => \&rights_of, both => \&read_both, replace => \&replace_acl);
$| = 1;
while (my $line = <STDIN>) {
  my ($request, $path, @rest) = split(" ", $line);
  my ($errno, $data) = $handlers{$request} ? $handlers{$request}->($path, @rest) : read_acl($path, $request);
  print "$errno " . unpack("H*", $data) . "\n";
}
