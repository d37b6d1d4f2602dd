#!/bin/sh
# Stands for a node without an image, as far as logins go: runs sshd and directory-names in a copy of this machine's root.
# Call it as process 1 of new mount and pid namespaces, in the node's network namespace.
# Arguments: the node's overlay.tar, FARM_SERVER of boot.env, and the directory that stands for the NFS mount of /home.
set -eu
overlay=$1 server=$2 homes=$3
mount -t tmpfs tmpfs /mnt
cd /mnt
mkdir -m 755 upper scratch root
mount -t overlay -o lowerdir=/,upperdir=upper,workdir=scratch overlay root
for each in run dev etc/sssd; do mkdir -p root/$each && mount -t tmpfs -o mode=755 tmpfs root/$each; done
tar -xpf "$overlay" -C root --keep-directory-symlink
printf 'passwd: files systemd\ngroup: files systemd\nshadow: files systemd\nhosts: files\n' >root/etc/nsswitch.conf
mkdir -p root/run/farm root/run/sshd root/old
echo "FARM_SERVER=$server" >root/run/farm/boot.env
mount --bind "$homes" root/home
mount -t proc proc root/proc
mknod -m 666 root/dev/null c 1 3
mknod -m 666 root/dev/urandom c 1 9
mknod -m 666 root/dev/tty c 5 0
mknod -m 666 root/dev/ptmx c 5 2
mkdir root/dev/pts
mount -t devpts -o gid=5,mode=620 devpts root/dev/pts
cd root
pivot_root . old
umount -l /old
/usr/lib/farm/directory-names &
until [ -S /run/systemd/userdb/farm.directory ]; do sleep 0.1; done
exec /usr/sbin/sshd -D -e -f /dev/null -o UsePAM=yes -o HostKey=/etc/ssh/ssh_host_ed25519_key
