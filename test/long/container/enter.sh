#!/bin/sh
# Runs a shell script as root of an unprivileged container. It must itself be the first process of new mount and pid
# namespaces. Arguments: a Debian root, a directory with the changes to it in upper/, and the script.
set -eu
cd "$2"
mkdir -p scratch root
mount -t overlay -o "lowerdir=$1,upperdir=upper,workdir=scratch" overlay root
cd root
cp --remove-destination /etc/resolv.conf /etc/hosts etc/
mount -t proc proc proc
mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys
mount -t tmpfs -o mode=755,size=64m tmpfs dev
for name in null zero full random urandom tty fd stdin stdout stderr; do cp -a "/dev/$name" dev/; done
mkdir dev/pts dev/shm
mount -t devpts -o newinstance,ptmxmode=0666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
mount -t tmpfs -o nosuid,nodev,noexec,size=64m shm dev/shm
pivot_root . mnt
cd /
umount --lazy /mnt
# Docker's default capabilities.
capabilities=-all
for name in audit_write chown dac_override fowner fsetid kill mknod net_bind_service net_raw setfcap setgid setpcap \
  setuid sys_chroot; do
  capabilities=$capabilities,+$name
done
exec env -i HOME=/root PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
  FARM_RELEASE_RUN="${FARM_RELEASE_RUN:-}" /confine setpriv --bounding-set "$capabilities" sh -ec "$3"
