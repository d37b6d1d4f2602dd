#!/bin/sh
# in-server.sh ROOT CHECKOUT NODE ARGUMENT... runs Node.js in the server's root, which sees the checkout under its own
# path. It needs a mount namespace of its own.
set -eu
root=$1 checkout=$2 node=$3
shift 3
mount --bind "$root" "$root"
mkdir -p "$root$checkout"
touch "$root/usr/bin/node"
mount --bind "$checkout" "$root$checkout"
mount --bind "$node" "$root/usr/bin/node"
for name in dev proc sys; do mount --rbind "/$name" "$root/$name"; done
# Linux gives a process in a chroot no user namespace, and the import's trials need one.
cd "$root"
pivot_root . mnt
/bin/umount --lazy /mnt
cd /
exec /usr/bin/env -i PATH=/usr/sbin:/usr/bin node "$@"
