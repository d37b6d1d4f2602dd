#!/bin/sh
# Boots a desktop's image as a container, with Xvfb for its screen. It has no device of this machine, and cannot set the clock.
#   container.sh install IMAGE_VERSION SCRATCH PACKAGE...   adds packages; call it in a new mount namespace
#   container.sh boot IMAGE_VERSION SCRATCH                 call it as process 1 of new namespaces, in a cgroup of its own
# SCRATCH keeps the root's changes in `upper`, and has the node's overlay in `overlay`.
set -eu
action=$1 version=$2
cd "$3"
shift 3
mkdir -p upper work root
mount -t overlay -o "lowerdir=$version/root,upperdir=upper,workdir=work" overlay root
cd root
mount -t proc proc proc
mount --bind -o ro proc/sys proc/sys
mount -t tmpfs -o mode=755 tmpfs dev
for name in null zero full random urandom tty fd stdin stdout stderr; do cp -a "/dev/$name" dev/; done
mkdir dev/pts dev/shm
mount -t devpts -o newinstance,ptmxmode=0666,gid=5,mode=0620 devpts dev/pts
ln -s pts/ptmx dev/ptmx

if [ "$action" = install ]; then
  cp --remove-destination /etc/resolv.conf /etc/hosts etc/
  chroot . apt-get -qq update
  DEBIAN_FRONTEND=noninteractive exec chroot . apt-get -qq --no-install-recommends install "$@"
fi

cp -RT --remove-destination ../overlay .
# The server keeps these bits only in root.mtree.
awk '$2 == "type=file" && $3 ~ /^mode=0[246]...$/ { print substr($3, 6), $1 }' "$version/root.mtree" | xargs -n 2 chmod
: >etc/resolv.conf
for unit in binfmt modules-load sysctl timesyncd udevd udev-trigger; do
  ln -sf /dev/null "etc/systemd/system/systemd-$unit.service"
done
ln -sf /dev/null etc/systemd/system/console-getty.service
printf '[Service]\nExecStartPre=\n' >etc/systemd/system/lightdm.service.d/zz-test.conf
printf '[Seat:*]\nxserver-command=/usr/local/bin/x-server\n' >etc/lightdm/lightdm.conf.d/zz-test.conf
cat >usr/local/bin/x-server <<'END'
#!/bin/sh
exec Xvfb "$1" -auth "/run/lightdm/root/$1" -screen 0 1280x800x24
END
chmod +x usr/local/bin/x-server
# logind refuses a session with the number of a console, since this seat has none.
echo XDG_VTNR >etc/security/no-console.conf
sed -i '1i session optional pam_env.so conffile=/etc/security/no-console.conf readenv=0' etc/pam.d/lightdm*

mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs run
ip link set lo up
pivot_root . mnt
cd /
umount --lazy /mnt
mount --make-rshared /
exec setpriv --bounding-set -sys_time,-sys_module,-sys_rawio,-mknod,-syslog env -i container=other /sbin/init
