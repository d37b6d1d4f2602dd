# Defines mount_root, which mounts the whole root of the version in directory $1 read-only on the empty directory $2.
# $2 is a relative path without commas or colons, since it becomes part of mount options.
mount_root() {
  if [ ! -e "$1/closed.squashfs" ]; then
    mount -t squashfs -o ro,loop "$1/root.squashfs" "$2"
    return
  fi
  mkdir -p "$2.open" "$2.closed"
  mount -t squashfs -o ro,loop "$1/root.squashfs" "$2.open"
  mount -t squashfs -o ro,loop "$1/closed.squashfs" "$2.closed"
  mount -t overlay -o "ro,lowerdir=$2.closed:$2.open" overlay "$2"
}
