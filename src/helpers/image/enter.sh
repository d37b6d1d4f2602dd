# Runs a command in an image with a writable overlay. Arguments: work directory, squashfs, image name, command.
# Descriptor 3 receives setup errors, or $marker on success. The shell stays PID 1, which ignores Ctrl-C, and exits with
# the command's status.
exec 4>&2 2>&3
set -eu
# Paths are relative, because mount options cannot contain commas or colons.
cd "$1"
mount -t squashfs -o ro,loop "$2" below
image=$3
shift 3

# A middle layer holds the server's resolv.conf, and a policy-rc.d that keeps packages from starting services
# (invoke-rc.d(8)). It has only directories that the image has too.
layers=below
lend() {
  [ -d "below/$1" ] && [ ! -L "below/$1" ] && [ ! -L "below/${1%%/*}" ] || return 0
  mkdir -p "lent/$1"
  for directory in "${1%%/*}" "$1"; do
    chown --reference="below/$directory" "lent/$directory"
    chmod --reference="below/$directory" "lent/$directory"
    touch --reference="below/$directory" "lent/$directory"
  done
  layers=lent:below
}
if [ ! -d lent ]; then
  mkdir lent
  chmod --reference=below lent
  touch --reference=below lent
  lend etc
  [ ! -d lent/etc ] || { cp -L /etc/resolv.conf lent/etc/resolv.conf && chmod 0644 lent/etc/resolv.conf; } || rm -f lent/etc/resolv.conf
  lend usr/sbin
  [ ! -d lent/usr/sbin ] || { printf '#!/bin/sh\nexit 101\n' >lent/usr/sbin/policy-rc.d; chmod 0755 lent/usr/sbin/policy-rc.d; }
else
  layers=lent:below
fi
mount -t overlay -o "lowerdir=$layers,upperdir=upper,workdir=scratch" overlay root

on() { [ -d "root/$1" ] && shift && mount "$@"; }
on proc -t proc -o nosuid,nodev,noexec proc root/proc || true
on sys -t sysfs -o ro,nosuid,nodev,noexec sysfs root/sys || true
on run -t tmpfs -o nosuid,nodev,mode=0755 tmpfs root/run || true
on tmp -t tmpfs -o nosuid,nodev,mode=1777 tmpfs root/tmp || true
if on dev -t tmpfs -o nosuid,mode=0755 tmpfs root/dev; then
  for device in null full zero random urandom tty; do
    : >"root/dev/$device"
    mount --bind "/dev/$device" "root/dev/$device"
  done
  mkdir root/dev/pts root/dev/shm
  mount -t devpts -o newinstance,ptmxmode=0666,mode=0620,gid=5 devpts root/dev/pts
  mount -t tmpfs -o nosuid,nodev,mode=1777 tmpfs root/dev/shm
  ln -s pts/ptmx root/dev/ptmx
  ln -s /proc/self/fd root/dev/fd
  for stream in stdin:0 stdout:1 stderr:2; do ln -s "/proc/self/fd/${stream#*:}" "root/dev/${stream%:*}"; done
  if terminal=$(tty); then : >root/dev/console; mount --bind "$terminal" root/dev/console; fi
fi

echo "$image" >/proc/sys/kernel/hostname
echo "${marker:?}" >&3
exec 2>&4 3>&- 4>&-
set +e
chroot root "$@"
exit $?
