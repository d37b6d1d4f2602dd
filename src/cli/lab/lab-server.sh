# The first process of the virtual machine in which a lab's server runs. It starts in the initramfs of a node image,
# and runs $serve in that image's root. The host shares the directories `node`, `program`, `farm` and `images`
# read-only.
set -eu
export PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root
mount -t proc proc /proc
mount -t devtmpfs devtmpfs /dev
# The console is the server's log.
stty -opost -echo
for module in virtio_blk squashfs; do modprobe $module; done
root=/newroot
# BusyBox would prefer its own applets to programs without a path.
inside() { chroot $root "$@"; }
mount -t squashfs -o ro /dev/vda $root
mount -t proc proc $root/proc
mount -t sysfs sysfs $root/sys
mount -t devtmpfs devtmpfs $root/dev
for directory in run srv tmp; do mount -t tmpfs tmpfs $root/$directory; done
inside /usr/sbin/modprobe --all virtio_net 9pnet_virtio 9p

share() {
  mkdir -p "$root$2"
  mount -t 9p -o ro,trans=virtio,version=9p2000.L,cache=loose,msize=512000 "$1" "$root$2"
}
share node /srv/node
share program /srv/program
share images /srv/farm/images
share farm /run/host
# The server needs sockets and locks beside its files, so it gets a copy of the farm.
inside /usr/bin/find /run/host -mindepth 1 -maxdepth 1 ! -name images ! -name '.*' \
  -exec cp --recursive --preserve=mode,timestamps --target-directory /srv/farm {} +

hostname server
ip link set lo up
ip link set eth0 name "${interface:?}"
ip address add "${address:?}" broadcast + dev "$interface"
ip link set "$interface" up

export PATH=/srv/node/bin:$PATH LD_LIBRARY_PATH=/srv/node/lib
inside /srv/node/bin/node /srv/program/dist/lab/guest-relay.js /dev/vport*p1 /srv/farm/state/control.sock &
inside /bin/sh -c "${serve:?}" || echo "farm serve ended with $?"
poweroff -f
