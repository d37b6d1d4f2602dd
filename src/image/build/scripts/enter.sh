# Runs a command in an image with a writable overlay. Follows mount-root.sh.
# Arguments: work directory, the version's directory, image name; source, target and access of each bind; --; command.
# Descriptor 3 receives setup errors, or $marker on success. The shell stays PID 1, which ignores Ctrl-C, and exits with
# the command's status.
exec 4>&2 2>&3
set -eu
# Paths are relative, because mount options cannot contain commas or colons.
cd "$1"
mount_root "$2" below
image=$3
shift 3

# A middle layer holds what the image must not keep: the server's resolv.conf, a policy-rc.d that keeps packages from
# starting services (invoke-rc.d(8)), uname, and mount points.
mask=$(umask)
umask 022

# Creates a directory of that layer, with the attributes that it has in the image. Fails if something else is there.
lend() {
  [ -z "$1" ] || lend "${1%/*}" || return
  [ ! -L "below$1" ] && { [ -d "below$1" ] || [ ! -e "below$1" ]; } && mkdir -p "lent$1" || return
  [ -d "below$1" ] || return 0
  for copy in chown chmod touch; do $copy --reference="below$1" "lent$1"; done
}
lend_program() {
  printf '#!/bin/sh\n%s\n' "$2" >"lent/usr/sbin/$1"
  chmod 0755 "lent/usr/sbin/$1"
}
bad_target() {
  echo "cannot bind $1 to $2: that path leads through a symbolic link, or is another kind of file" >&2
  exit 65
}
lend_mount_points() {
  while [ "$1" != -- ]; do
    if [ -d "$1" ]; then
      lend "$2"
    else
      lend "${2%/*}" && [ ! -d "below$2" ] && touch "lent$2"
    fi || bad_target "$@"
    shift 3
  done
}
lend /run || { echo 'its /run is not a directory' >&2; exit 1; }
if [ -d below/etc ] && lend /etc; then
  install -m 0644 /etc/resolv.conf lent/etc/resolv.conf || true # the server may have none
fi
if [ -d below/usr/sbin ] && lend /usr/sbin; then
  lend_program policy-rc.d 'exit 101'
  # apt gives the packages' scripts a PATH of its own, which starts with /usr/sbin.
  lend_program uname 'exec /run/farm-tools/uname "$@"'
fi
lend_mount_points "$@"
mount -t overlay -o lowerdir=lent:below,upperdir=upper,workdir=scratch overlay root

on() { [ -d "root/$1" ] && shift && mount "$@"; }
on proc -t proc -o nosuid,nodev,noexec proc root/proc || true
on sys -t sysfs -o ro,nosuid,nodev,noexec sysfs root/sys || true
mount -t tmpfs -o nosuid,nodev,mode=0755 tmpfs root/run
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

install -D -t root/run/farm-tools tools/*
[ ! -f tools/auth.conf ] || chmod 0600 root/run/farm-tools/auth.conf

while [ "$1" != -- ]; do
  # The target may be inside another mount, which hides its mount point and can have links of its own.
  [ "$(realpath -m "root$2")" = "$(pwd -P)/root$2" ] || bad_target "$@"
  mkdir -p "root${2%/*}"
  [ -e "root$2" ] || if [ -d "$1" ]; then mkdir "root$2"; else touch "root$2"; fi
  mount --bind -o "$3" "$1" "root$2"
  shift 3
done
shift

umask "$mask"
echo "$image" >/proc/sys/kernel/hostname
echo "${marker:?}" >&3
exec 2>&4 3>&- 4>&-
set +e
case $(readlink root/bin/sh) in
  *busybox) echo "note: the image's kernel is ${FARM_KERNEL:?}; busybox's built-in uname reports the server's" >&2 ;;
esac
PATH=/run/farm-tools:$PATH chroot root "$@"
exit $?
