# Runs munged and slurmctld from an image, and exits when either does, or when its input is closed. Follows
# mount-root.sh. This shell is PID 1 of its namespace, so the kernel then kills the rest.
set -eu
: "${slurm_id:?}" "${state_path:?}" "${hosts_file:?}" "${power_on:?}" "${power_off:?}"
umask 022
# A signal could not replace the input, since PID 1 loses those that arrive before its trap is set.
exec 3<&0 </dev/null
version=$1 mounts=$2 rendered=$3 munge=$4 accounts=$5 saved=$6 orders=$7 key=$8 name=$9 sssd=${10}
mount -t tmpfs -o mode=0755 tmpfs "$mounts"
cd "$mounts"
mkdir below upper scratch root
mount_root "$version" below
mount -t overlay -o nosuid,lowerdir=below,upperdir=upper,workdir=scratch overlay root
mount -t proc proc root/proc
mount --rbind /dev root/dev

bind_directory() { mkdir -p "root$2" && mount --bind "$1" "root$2"; }
bind_directory "$rendered" /etc/slurm
bind_directory "$munge" /run/munge
bind_directory "$accounts" /run/userdb
bind_directory "$saved" "$state_path"
bind_directory "$orders" /run/orders
install -m 0400 "$key" root/run/munge.key
echo "$name" >/proc/sys/kernel/hostname
ln -sf "slurm/$hosts_file" root/etc/hosts
# These run in the image, where the files may be symlinks. Only Debian's packages give Slurm's user this id.
chroot root sh -c '[ -e /etc/nsswitch.conf ] || cp /usr/etc/nsswitch.conf /etc/'
chroot root sed -i -E 's/^hosts:.*/hosts: files/; /^(passwd|group):/ { /systemd/! s/ *(#.*)?$/ systemd/ }' /etc/nsswitch.conf
chroot root sed -i -e "1 i slurm:x:$slurm_id:$slurm_id::/nonexistent:/usr/sbin/nologin" -e '/^slurm:/d' /etc/passwd

# Writes a program for Slurm that queues a power request for farm as a file.
program() {
  # shellcheck disable=SC2016 # the text of another program
  printf '#!/bin/sh\nnew=$(mktemp /run/orders/.XXXXXX) && echo "%s $1" >"$new" && mv "$new" "/run/orders/$(date +%%s%%N)"\n' "$1" >"root$2"
  chmod 0755 "root$2"
}
program on "$power_on"
program off "$power_off"
chroot root chown -R "$slurm_id:$slurm_id" "$state_path" /run/orders
chroot root mkdir -p /var/lib/munge /var/log/munge
chroot root chown root:root /run/munge /var/lib/munge /var/log/munge
rm -f "$munge"/munge.socket.2*

# Lets slurmctld look up the users of a directory. If SSSD fails, the queue goes on for the other users.
start_sssd() {
  {
    set +e
    cp -RL "$sssd/." root/etc/sssd && chown -R 0:0 root/etc/sssd && chmod -R go= root/etc/sssd &&
      { [ ! -e /etc/resolv.conf ] || cp -L --remove-destination /etc/resolv.conf root/etc/; } &&
      chroot root sssd --interactive --logger=stderr --debug-level=0
    echo "it has ended, so the directory's users cannot run jobs; check $sssd/sssd.conf"
  } 2>&1 | sed -u 's/^/sssd: error: /' &
  # slurmctld resolves the groups of its partitions when it starts.
  for _ in $(seq 300); do
    if [ -S root/var/lib/sss/pipes/nss ] || ! kill -0 $! 2>/dev/null; then break; fi
    sleep 0.1
  done
}

trap 'trap "" TERM; [ -z "${controller-}" ] || { kill "$controller"; wait "$controller"; }; exit' TERM
{ read -r _ <&3 || true; kill 1; } &
{ chroot root munged --foreground --key-file=/run/munge.key --pid-file=/run/munged.pid || true; kill 1; } &
until [ -S "$munge/munge.socket.2" ]; do sleep 0.1; done
[ -z "$sssd" ] || start_sssd
chroot root slurmctld -D &
controller=$!
wait "$controller"
