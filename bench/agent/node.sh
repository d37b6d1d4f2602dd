#!/bin/sh
# Starts an agent by its own start script, in new mount and cgroup namespaces.
#   node.sh ROOT DESKTOP ADDRESS SERVER SEALED
# DESKTOP holds what the benchmark shows to all nodes: /dev, logind's records and /proc/stat.
set -e
root=$1 desktop=$2
mount --bind "$desktop/dev" "$root/dev"
mount -t proc proc "$root/proc"
mount --bind "$desktop/stat" "$root/proc/stat"
# The kernel is this machine's, so the agent can neither reset it nor change its devices.
[ ! -e "$root/proc/sysrq-trigger" ] || mount --bind "$desktop/dev/null" "$root/proc/sysrq-trigger"
mount -t sysfs -o ro sysfs "$root/sys"
mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup"
mount -t tmpfs tmpfs "$root/run"
mount --mkdir -t tmpfs tmpfs "$root/var/lib/farm"
mount --mkdir --bind "$desktop/sessions" "$root/run/systemd/sessions"
mount --mkdir --bind "$desktop/users" "$root/run/systemd/users"
mount --mkdir --bind "$desktop/user" "$root/run/user"
mkdir "$root/run/farm" "$root/run/systemd/inhibit" "$root/run/systemd/units" "$root/sys/fs/cgroup/farm-agent.service"
printf 'FARM_INTERFACE=eth0\nFARM_ADDRESS=%s\nFARM_SERVER=%s\nFARM_SEALED=%s\n' "$3" "$4" "$5" >"$root/run/farm/boot.env"
cd "$root"
pivot_root . mnt
umount -l /mnt
echo 0 >/sys/fs/cgroup/farm-agent.service/cgroup.procs
exec env -i PATH=/usr/sbin:/usr/bin /usr/lib/farm/start service
