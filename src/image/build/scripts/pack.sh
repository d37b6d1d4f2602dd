# Writes a tar of a modified image to stdout, without apt's downloads. Follows mount-root.sh.
# Arguments: work directory, the version's directory, epoch.
set -eu
# Paths are relative, because mount options cannot contain commas or colons.
cd "$1"
mount_root "$2" below
mount -t overlay -o lowerdir=below,upperdir=upper,workdir=scratch overlay root
exec tar --create --format=pax --sort=name --numeric-owner --xattrs '--xattrs-include=*' --acls \
  --clamp-mtime --mtime="@$3" \
  '--exclude=./var/lib/apt/lists/*_*' '--exclude=./var/cache/apt/*.bin' '--exclude=./var/cache/apt/archives/*.deb' \
  --directory root .
