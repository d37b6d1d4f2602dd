# Linux constants for the Perl programs in this directory. They are the same on x86 and ARM unless they depend on ARCH.
# perlProgram() in base/perl/perl.ts replaces `use Linux;` with the definitions that a program uses, so each definition must
# be one line. There is no package statement: the constants belong to the program that loads this file.
use Config;

# Index into the lists below: amd64, i386, arm64, any other architecture.
sub ARCH() { $Config{archname} =~ /^x86_64/ ? 0 : $Config{archname} =~ /^i.86/ ? 1 : $Config{archname} =~ /^aarch64/ ? 2 : 3 }

# System calls: asm/unistd.h. Number -1 fails with ENOSYS. On i386 the calls for IDs are the 32-bit variants.
sub SYS_clock_nanosleep() { (230, 267, 115, -1)[ARCH] }
sub SYS_kcmp() { (312, 349, 272, -1)[ARCH] }
sub SYS_keyctl() { (250, 288, 219, -1)[ARCH] }
sub SYS_mount() { (165, 21, 40, -1)[ARCH] }
sub SYS_nanosleep() { (35, 162, 101, -1)[ARCH] }
sub SYS_pidfd_getfd() { 438 }
sub SYS_pidfd_open() { 434 }
sub SYS_pivot_root() { (155, 217, 41, -1)[ARCH] }
sub SYS_prlimit64() { (302, 340, 261, -1)[ARCH] }
sub SYS_ptrace() { (101, 26, 117, -1)[ARCH] }
sub SYS_sendmsg() { (46, 370, 211, -1)[ARCH] }
sub SYS_setgroups() { (116, 206, 159, -1)[ARCH] }
sub SYS_setresgid() { (119, 210, 149, -1)[ARCH] }
sub SYS_setresuid() { (117, 208, 147, -1)[ARCH] }
sub SYS_setsid() { (112, 66, 157, -1)[ARCH] }
sub SYS_umount2() { (166, 52, 39, -1)[ARCH] }
sub SYS_unshare() { (272, 310, 97, -1)[ARCH] }
sub SYS_wait4() { (61, 114, 260, -1)[ARCH] }

# xattr(7), access(2), chown(2), flock(2), setfsuid(2)
sub SYS_faccessat2() { 439 }
sub SYS_fchownat() { (260, 298, 54, -1)[ARCH] }
sub SYS_lgetxattr() { (192, 230, 9, -1)[ARCH] }
sub SYS_lsetxattr() { (189, 227, 6, -1)[ARCH] }
sub SYS_setfsgid() { (123, 216, 152, -1)[ARCH] }
sub SYS_setfsuid() { (122, 215, 151, -1)[ARCH] }
sub AT_EACCESS() { 0x200 }
sub AT_EMPTY_PATH() { 0x1000 }
sub AT_SYMLINK_NOFOLLOW() { 0x100 }
sub XATTR_SIZE_MAX() { 65536 }

# errno(3)
sub ENOENT() { 2 }
sub ESRCH() { 3 }
sub EINTR() { 4 }
sub EBADF() { 9 }
sub EAGAIN() { 11 }
sub EACCES() { 13 }
sub ENODEV() { 19 }
sub ENOTDIR() { 20 }
sub EINVAL() { 22 }
sub EROFS() { 30 }
sub ENODATA() { 61 }
sub EOPNOTSUPP() { 95 }
sub EAFNOSUPPORT() { 97 }
sub ENETDOWN() { 100 }
sub ENOBUFS() { 105 }

# ptrace(2), wait4(2)
sub PTRACE_GETREGS() { 12 }
sub PTRACE_SETREGS() { 13 }
sub PTRACE_DETACH() { 17 }
sub PTRACE_SEIZE() { 0x4206 }
sub PTRACE_INTERRUPT() { 0x4207 }
sub WNOHANG() { 1 }
sub __WALL() { 0x40000000 }

# Checkpoints of ordinary jobs, which exist only on amd64: ptrace(2), splice(2), fcntl(2), poll(2), signal(7)
sub SYS_close() { (3, 6, 57, -1)[ARCH] }
sub SYS_close_range() { 436 }
sub SYS_dup3() { (292, -1, -1, -1)[ARCH] }
sub SYS_epoll_ctl() { (233, -1, -1, -1)[ARCH] }
sub SYS_execve() { (59, -1, -1, -1)[ARCH] }
sub SYS_fcntl() { (72, -1, -1, -1)[ARCH] }
sub SYS_mmap() { (9, -1, -1, -1)[ARCH] }
sub SYS_munmap() { (11, -1, -1, -1)[ARCH] }
sub SYS_open() { (2, -1, -1, -1)[ARCH] }
sub SYS_pipe() { (22, -1, -1, -1)[ARCH] }
sub SYS_poll() { (7, -1, -1, -1)[ARCH] }
sub SYS_rt_sigprocmask() { (14, -1, -1, -1)[ARCH] }
sub SYS_setitimer() { (38, -1, -1, -1)[ARCH] }
sub SYS_splice() { (275, -1, -1, -1)[ARCH] }
sub SYS_tee() { (276, -1, -1, -1)[ARCH] }
sub PTRACE_SYSCALL() { 24 }
sub PTRACE_GETSIGMASK() { 0x420a }
sub PTRACE_SETSIGMASK() { 0x420b }
sub PTRACE_O_TRACESYSGOOD() { 1 }
sub PTRACE_O_TRACEEXEC() { 0x10 }
sub PROT_READ() { 1 }
sub PROT_WRITE() { 2 }
sub MAP_PRIVATE() { 2 }
sub MAP_ANONYMOUS() { 0x20 }
sub SPLICE_F_NONBLOCK() { 2 }
sub F_DUPFD() { 0 }
sub F_GETFD() { 1 }
sub F_SETFD() { 2 }
sub F_GETFL() { 3 }
sub F_SETFL() { 4 }
sub F_SETPIPE_SZ() { 1031 }
sub O_ACCMODE() { 3 }
sub O_CLOEXEC() { 02000000 }
sub FIONREAD() { 0x541b }
sub EPOLL_CTL_ADD() { 1 }
sub EPOLL_CTL_DEL() { 2 }
sub POLLIN() { 1 }
sub POLLOUT() { 4 }
sub POLLERR() { 8 }
sub SIG_SETMASK() { 2 }

# unshare(2)
sub CLONE_NEWTIME() { 0x80 }
sub CLONE_NEWNS() { 0x20000 }
sub CLONE_NEWUTS() { 0x4000000 }
sub CLONE_NEWIPC() { 0x8000000 }
sub CLONE_NEWUSER() { 0x10000000 }
sub CLONE_NEWPID() { 0x20000000 }

# keyctl(2)
sub KEYCTL_JOIN_SESSION_KEYRING() { 1 }

# mount(2), umount2(2)
sub MS_RDONLY() { 1 }
sub MS_NOSUID() { 2 }
sub MS_NODEV() { 4 }
sub MS_NOEXEC() { 8 }
sub MS_SYNCHRONOUS() { 16 }
sub MS_REMOUNT() { 32 }
sub MS_BIND() { 0x1000 }
sub MS_REC() { 0x4000 }
sub MS_PRIVATE() { 0x40000 }
sub MS_SLAVE() { 0x80000 }
sub MNT_DETACH() { 2 }

# open_tree(2), mount_setattr(2), move_mount(2), openat2(2), setns(2)
sub SYS_mount_setattr() { 442 }
sub SYS_move_mount() { 429 }
sub SYS_open_tree() { 428 }
sub SYS_openat2() { 437 }
sub SYS_setns() { (308, 346, 268, -1)[ARCH] }
sub AT_FDCWD() { -100 }
sub AT_RECURSIVE() { 0x8000 }
sub OPEN_TREE_CLONE() { 1 }
sub MOUNT_ATTR_NOSUID() { 2 }
sub MOUNT_ATTR_NODEV() { 4 }
sub MOVE_MOUNT_F_EMPTY_PATH() { 4 }
sub RESOLVE_NO_SYMLINKS() { 4 }

# open(2), flock(2), fcntl(2)
sub O_RDWR() { 2 }
sub O_NOCTTY() { 0400 }
sub O_NONBLOCK() { 04000 }
sub O_PATH() { 010000000 }
sub LOCK_SH() { 1 }
sub LOCK_EX() { 2 }
sub LOCK_NB() { 4 }
sub LOCK_UN() { 8 }
sub F_RDLCK() { 0 }
sub F_WRLCK() { 1 }
sub F_UNLCK() { 2 }
sub F_OFD_GETLK() { 36 }
sub F_OFD_SETLK() { 37 }

# ioctl_tty(2)
sub TIOCSCTTY() { 0x540e }
sub TIOCSPGRP() { 0x5410 }
sub TIOCSWINSZ() { 0x5414 }
sub TIOCSPTLCK() { 0x40045431 }
sub TIOCGPTN() { 0x80045430 }

# socket(7), raw(7), ipv6(7), packet(7)
sub AF_UNIX() { 1 }
sub AF_INET() { 2 }
sub AF_INET6() { 10 }
sub AF_NETLINK() { 16 }
sub AF_PACKET() { 17 }
sub SOCK_STREAM() { 1 }
sub SOCK_DGRAM() { 2 }
sub SOCK_RAW() { 3 }
sub IPPROTO_ICMP() { 1 }
sub IPPROTO_IPV6() { 41 }
sub SOL_SOCKET() { 1 }
sub SOL_RAW() { 255 }
sub SO_REUSEADDR() { 2 }
sub SO_ATTACH_FILTER() { 26 }
sub SCM_RIGHTS() { 1 }
sub ICMP_FILTER() { 1 }
sub ICMP_ECHOREPLY() { 0 }
sub ICMP_ECHO() { 8 }
sub IPV6_JOIN_GROUP() { 20 }
sub PACKET_OTHERHOST() { 3 }

# netdevice(7)
sub SIOCGIFFLAGS() { 0x8913 }
sub SIOCGIFHWADDR() { 0x8927 }
sub SIOCGIFINDEX() { 0x8933 }
sub ARPHRD_ETHER() { 1 }
sub IFF_UP() { 1 }

# linux/sockios.h, linux/ethtool.h
sub SIOCETHTOOL() { 0x8946 }
sub ETHTOOL_GPAUSEPARAM() { 0x12 }
sub ETHTOOL_GSTRINGS() { 0x1b }
sub ETHTOOL_GSTATS() { 0x1d }
sub ETHTOOL_GSSET_INFO() { 0x37 }
sub ETH_SS_STATS() { 1 }

# netlink(7), rtnetlink(7)
sub NETLINK_ROUTE() { 0 }
sub NLM_F_REQUEST() { 1 }
sub NLM_F_ACK() { 4 }
sub NLM_F_REPLACE() { 0x100 }
sub NLM_F_CREATE() { 0x400 }
sub RTM_NEWLINK() { 16 }
sub RTM_NEWROUTE() { 24 }
sub RT_TABLE_LOCAL() { 255 }
sub RTPROT_BOOT() { 3 }
sub RT_SCOPE_HOST() { 254 }
sub RTN_LOCAL() { 2 }
sub RTA_DST() { 1 }
sub RTA_OIF() { 4 }

1;
