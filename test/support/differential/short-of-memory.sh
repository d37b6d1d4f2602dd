#!/bin/sh
# Runs a command with huge pages always on, and with so little memory that the kernel keeps swapping to zram.
set -eu
modprobe zram
echo 1G > /sys/block/zram0/disksize
mkswap --quiet /dev/zram0
swapon /dev/zram0
echo 200 > /proc/sys/vm/swappiness
cd /sys/kernel/mm/transparent_hugepage
echo always > enabled
echo 1000 > khugepaged/scan_sleep_millisecs
mount -t cgroup2 none /sys/fs/cgroup
cd /sys/fs/cgroup
echo +memory > cgroup.subtree_control
mkdir short
echo 44M > short/memory.max
# The pages of Node.js are read outside the limit, or the machine would do little but decompress them again.
/usr/lib/farm/runtime/bin/node --eval 0
echo $$ > short/cgroup.procs
exec "$@"
