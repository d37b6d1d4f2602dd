#!/bin/sh
# Stands for a node, as far as guest logins go: this machine's programs under a node's overlay, without systemd.
# Call it as process 1 of new mount and pid namespaces. It prints a line when it is ready, and ends with its input.
# $1 has the overlay's files in `overlay`, and keeps the root's changes in `upper`, as a private tree does.
# If it has a `prepare.sh`, that can add mounts below `root`.
set -eu
cd "$1"
mount --make-rprivate /
mkdir -p upper work root
mount -t overlay -o lowerdir=/,upperdir=upper,workdir=work overlay root
cp -RT overlay root
mkdir -p root/.old
mount -t proc proc root/proc
mount -t sysfs sysfs root/sys
mount -t tmpfs -o mode=755 tmpfs root/run
mount -t tmpfs -o mode=755 tmpfs root/dev
mknod -m 666 root/dev/null c 1 3
mknod -m 666 root/dev/zero c 1 5
mknod -m 666 root/dev/urandom c 1 9
mkdir -m 1777 root/dev/shm
[ ! -e prepare.sh ] || sh -e prepare.sh
cd root
pivot_root . .old
umount -l /.old
mount --make-rshared /
echo ready
# This shell also collects the orphans.
while read -r _; do :; done
