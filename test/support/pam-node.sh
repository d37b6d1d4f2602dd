#!/bin/sh
# Stands for a node without an emulator, as far as logins go: runs sshd in the root of the farm's image.
# Call it as process 1 of new mount and pid namespaces, in the node's network namespace.
# Arguments: the farm, the node's overlay.tar, and FARM_SERVER of boot.env.
set -eu
farm=$1 overlay=$2 server=$3
mount -t tmpfs tmpfs /mnt
cd /mnt
mkdir -m 755 upper scratch root
mount -t overlay -o "lowerdir=$farm/images/debian-13/current/root,upperdir=upper,workdir=scratch" overlay root
tar -xpf "$overlay" -C root
# The server keeps these bits only in root.mtree.
chmod u+s root/usr/bin/passwd root/usr/bin/su root/usr/lib/openssh/ssh-keysign
chmod g+s root/usr/sbin/unix_chkpwd
# It stands for a display manager and a screen locker.
cp /usr/bin/pamtester root/usr/bin/
mkdir -p root/run/farm root/run/sshd root/old
echo "FARM_SERVER=$server" >root/run/farm/boot.env
mount -t proc proc root/proc
mount -t tmpfs -o mode=755 tmpfs root/dev
mknod -m 666 root/dev/null c 1 3
mknod -m 666 root/dev/urandom c 1 9
mknod -m 666 root/dev/tty c 5 0
mknod -m 666 root/dev/ptmx c 5 2
mkdir root/dev/pts
mount -t devpts -o gid=5,mode=620 devpts root/dev/pts
cd root
pivot_root . old
umount -l /old
systemd-tmpfiles --create farm-users.conf
# After a few refused logins, sshd would turn the next tests away for some seconds.
exec /usr/sbin/sshd -D -e -o PerSourcePenalties=no
