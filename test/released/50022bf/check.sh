#!/bin/bash
# Checks that farm opens what version 50022bf (0.2.0) stored.
#
#   check.sh CHECKOUT     a checkout that is built: bin/farm and dist/
#
# lib/data.mjs runs in namespaces of its own on a copy of the fixture, and its answers are compared with expected/. Prints
# what is missing, then one line of counts. Exit status: 0 nothing is missing, 1 something is, 2 the check could not run.
#
# Needs root, Linux with network namespaces, Node.js, and `releasedPackages` of scripts/ready.mjs.
#
# FARM_DAMAGE='COMMAND' is run in the unpacked fixture first, to see that damage is found.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
if [ $# != 1 ] || [ ! -x "$1/bin/farm" ]; then echo "usage: check.sh CHECKOUT, a directory with bin/farm" >&2; exit 2; fi
if [ "$(id -u)" != 0 ]; then echo "check.sh: only root can make the namespaces and open the ports" >&2; exit 2; fi
for program in busybox curl ip mount node openssl perl restic scp ssh /usr/sbin/sshd tar unshare xz; do
    command -v "$program" >/dev/null || { echo "check.sh: $program is missing; npm test installs it" >&2; exit 2; }
done
checkout=$(cd "$1" && pwd)
top=$(mktemp -d "${TMPDIR:-/tmp}/farm-50022bf-XXXXXX")
trap 'rm -rf --one-file-system "$top"' EXIT
trap 'exit 2' INT TERM HUP
umask 022
chmod 755 "$top"

tar --numeric-owner -xJpf "$here/farm-50022bf.tar.xz" --warning=no-timestamp -C "$top"
if [ -n "${FARM_DAMAGE:-}" ]; then (cd "$top" && bash -ec "$FARM_DAMAGE"); fi
status=0
"$here/../75124a71/lib/isolated.sh" node "$here/lib/data.mjs" "$checkout" "$top" || status=1
node "$here/../lib/compare.mjs" "$here/expected" "$top/said" || status=1
exit $status
