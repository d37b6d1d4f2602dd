#!/bin/sh
# Stands for a node without an emulator: runs munged, slurmd, sshd and the keeper of `resumable` in the root of the farm's image.
# Call it as process 1 of new mount, pid, uts and cgroup namespaces, in the node's network namespace.
# Arguments: the farm, the node's name, and a directory with the files that the overlays give the node.
set -eu
farm=$1 node=$2 files=$3
mount -t tmpfs tmpfs /mnt
cd /mnt
mkdir upper scratch root
mount -t overlay -o "lowerdir=$files:$farm/images/debian-13/current/root,upperdir=upper,workdir=scratch" overlay root
mkdir -p root/checkpoints root/run/munge root/run/slurm root/run/sshd root/run/farm root/old
echo FARM_SERVER=10.11.0.1 >root/run/farm/boot.env
mount -t proc proc root/proc
mount -t sysfs sysfs root/sys
mount -t cgroup2 cgroup2 root/sys/fs/cgroup
mount --rbind /dev root/dev
mount --bind "$farm/shared/home" root/home
mount --bind "$farm/shared/var/lib/farm/checkpoints" root/checkpoints
echo "$node" >/proc/sys/kernel/hostname
cd root
pivot_root . old
umount -l /old
mkdir -p /sys/fs/cgroup/system.slice
munged --force --key-file=/etc/farm/munge.key
/usr/sbin/sshd -D -e &
systemd-socket-activate --accept --inetd --listen=/run/farm-resumable.socket /usr/lib/farm/resumable-keeper /checkpoints &
until [ -S /run/farm-resumable.socket ]; do sleep 0.1; done
chmod 0666 /run/farm-resumable.socket
# Slurm's daemons refuse a machine that has cgroups of version 1 beside those of version 2, so they are shown the latter alone.
cat >/usr/sbin/version-2-only <<'END'
#!/bin/sh
mount --bind "/run/cgroup.${0##*/}" /proc/$$/cgroup && exec "/real/${0##*/}" "$@"
END
chmod +x /usr/sbin/version-2-only
mkdir /real
for daemon in slurmd slurmstepd; do
  cp -L "/usr/sbin/$daemon" /real/
  ln -sf version-2-only "/usr/sbin/$daemon"
done
echo 0::/ >/run/cgroup.slurmd
echo "0::/system.slice/${node}_slurmstepd.scope/system" >/run/cgroup.slurmstepd
mount --bind /run/cgroup.slurmd /proc/1/cgroup
# With -b slurmd says that the machine has just booted.
while :; do
  slurmd -D -b -N "$node" --conf-server 10.11.0.1 || sleep 1
done
