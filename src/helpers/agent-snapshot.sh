# Builds and tests the agent's startup snapshot with the Node.js of the image whose root is $1.
# The work directory $2 is mounted over /tmp, so nothing is written to the image.
set -eu
mount --bind "$2" "$1/tmp"
root=$1
node() { chroot "$root" /usr/bin/env -i /usr/bin/node "$@"; }
case $(node --version) in
  v?.* | v1?.* | v20.?.* | v20.1[0-5].*) echo 'its Node.js is older than 20.16' >&2 && exit 1 ;;
esac
node --snapshot-blob /tmp/snapshot --build-snapshot-config /tmp/config.json
node --snapshot-blob /tmp/snapshot farm-agent.mjs --version
