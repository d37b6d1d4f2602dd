# Mounts an image for a trial, in new namespaces for mounts, processes, the network and the host name. Standard input is
# a tar archive with the files that lie on top of the image. All writes go to memory, and end with the namespaces.
# Arguments: the version's directory; the host name; the addresses of the loopback interface, as one word; the command,
# which starts in the mounted root. Follows mount-root.sh.
set -eu
version=$1 host=$2 addresses=$3
shift 3

# The tmpfs hides the version's root/ only in this mount namespace, so the trial needs no directory of its own.
mount -t tmpfs -o mode=0700,size=512m tmpfs "$version/root"
cd "$version/root"
mkdir image layer upper work merged
mount_root .. image
tar --extract --numeric-owner --same-permissions --directory layer
# These directories hide whatever else the image has under their names, such as a link that leads out of it.
for name in dev proc run tmp; do
  if [ -L "layer/$name" ] || [ ! -d "layer/$name" ]; then rm -f "layer/$name"; fi
  mkdir -p "layer/$name"
done
chmod 0755 upper
mount -t overlay -o nodev,lowerdir=layer:image,upperdir=upper,workdir=work overlay merged
cd merged

mount -t proc -o nosuid,nodev,noexec proc proc
mount -t tmpfs -o nosuid,nodev,mode=0755,size=64m tmpfs run
mount -t tmpfs -o nosuid,nodev,mode=1777,size=64m tmpfs tmp
mount -t tmpfs -o nosuid,mode=0755,size=1m tmpfs dev
for device in null:3 zero:5 random:8 urandom:9; do mknod -m 0666 "dev/${device%:*}" c 1 "${device#*:}"; done
ln -s /proc/self/fd dev/fd

echo "$host" >/proc/sys/kernel/hostname
ip link set lo up
for address in $addresses; do ip address replace "$address/32" dev lo; done
# The confined root has no capabilities in this network namespace, but sshd and chronyd need their ports.
echo 0 >/proc/sys/net/ipv4/ip_unprivileged_port_start
# If a program of the image fills the memory, the kernel ends that program first.
echo 1000 >/proc/self/oom_score_adj
exec "$@" </dev/null
