# Makes the current directory the root, and runs a command there that may be hostile. Arguments: a line to print once the
# command is confined, and the command. This program stays PID 1 of the namespace, so its end is that of all processes.
#
# The command is root in a user namespace that maps each id to itself (user_namespaces(7)). It can change owners and
# users, as su and sshd do. It cannot mount, make devices, load modules or set the clock, since the other namespaces
# belong to the server's root. Its uid would let it write to /proc/sys, so /proc is read-only.
use strict;
use warnings;
use Linux;

my ($mark, @command) = @ARGV;
my ($here, $proc) = ('.', '/proc');
syscall(SYS_pivot_root, $here, $here) == 0 or die "pivot_root: $!\n";
syscall(SYS_umount2, $here, MNT_DETACH) == 0 or die "umount: $!\n";
chdir '/' or die "chdir: $!\n";

pipe my $unshared_in, my $unshared_out or die "pipe: $!\n";
pipe my $mapped_in, my $mapped_out or die "pipe: $!\n";
my $child = fork // die "fork: $!\n";
run_command() if $child == 0;

close $unshared_out or die "close: $!\n";
sysread $unshared_in, my $byte, 1 or exit 1;
for my $name (qw(uid_map gid_map)) {
    open my $map, '>', "/proc/$child/$name" or die "$name: $!\n";
    syswrite $map, "0 0 4294967295\n" or die "$name: $!\n";
    close $map or die "$name: $!\n";
}
my $read_only = MS_REMOUNT | MS_BIND | MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC;
syscall(SYS_mount, 0, $proc, 0, $read_only, 0) == 0 or die "mount /proc: $!\n";
syswrite $mapped_out, 'x' or die "write: $!\n";

# Daemons become children of PID 1, which must collect them.
while ((my $ended = wait) > 0) {
    exit($? & 127 ? 128 + ($? & 127) : $? >> 8) if $ended == $child;
}
exit 1;

sub run_command {
    close $mapped_out or die "close: $!\n";
    syscall(SYS_unshare, CLONE_NEWUSER) == 0 or die "no user namespace: $!\n";
    # A new session keyring hides the administrator's keys. The call fails only where there are no keyrings to reach.
    syscall SYS_keyctl, KEYCTL_JOIN_SESSION_KEYRING, 0;
    syswrite $unshared_out, 'x' or die "write: $!\n";
    sysread $mapped_in, my $answer, 1 or exit 1;
    syswrite STDOUT, "$mark\n" or die "write: $!\n";
    exec { $command[0] } @command or die "$command[0]: $!\n";
}
