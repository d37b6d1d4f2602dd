# Functions that build the root directory of a confined session, as for a guest or an exam. The caller sets `root` to an
# empty tmpfs in a mount namespace of the session's own. What it does not add there is absent, whenever it appears.
# shellcheck disable=SC2154 # the caller sets root
export PATH=/usr/sbin:/usr/bin:/sbin:/bin
umask 022

# The node's table of mounts must not learn of these, and mount.nfs has nothing to do with them.
mount_here() {
  mount --no-mtab --internal-only "$@"
}

# Shows a directory read-only, without anything that is or will be mounted below it. Its sockets still work.
show() {
  mkdir -p "$root$1"
  mount_here --bind --make-private "$1" "$root$1"
  mount_here -o remount,bind,ro "$root$1"
}

# Shows a directory with its present and future mounts.
follow() {
  mkdir -p "$root$1"
  mount_here --rbind "$1" "$root$1"
}

hide() {
  if [ -d "$root$1" ] && [ ! -L "$root$1" ]; then mount_here -t tmpfs -o ro,mode=0755 hidden "$root$1"; fi
}

# Shows the image's programs and settings.
begin_root() {
  if ! mountpoint -q "$root" || [ "$(readlink /proc/self/ns/mnt)" = "$(readlink /proc/1/ns/mnt)" ]; then
    echo "$0: the session has no mount namespace" >&2
    exit 1
  fi
  mount_here --make-rslave /
  chmod 0755 "$root"
  for directory in /bin /etc /lib /lib32 /lib64 /opt /sbin /usr; do
    if [ -L $directory ]; then
      cp -P $directory "$root/"
    elif [ -d $directory ]; then
      show $directory
    fi
  done
}

# This also changes the root of the process that has called PAM: pivot_root(2).
enter_root() {
  # In some farms, /etc/resolv.conf is a link into /run.
  resolver=$(readlink -m /etc/resolv.conf)
  if [ -f "$resolver" ] && [ ! -e "$root$resolver" ]; then install -D -m 0644 "$resolver" "$root$resolver"; fi
  mkdir "$root/.node"
  cd "$root" || exit 1
  pivot_root . .node
  umount --no-mtab --internal-only --lazy /.node
  rmdir /.node
}
