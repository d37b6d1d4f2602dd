#!/bin/bash
# Checks that farm opens what version 50022bf stored, and answers to what that version added. The checks of the folder above do so for 7853964.
#
#   check.sh CHECKOUT     a checkout that is built: bin/farm and dist/
#
# Two parts run side by side, each in namespaces of its own and on its own copy of farm-50022bf.tar.xz: lib/data.mjs, whose answers are compared with
# expected/, and lib/interface.mjs, which tries the lists of interface/. Prints what is missing, then one line of counts.
# Exit status: 0 nothing is missing, 1 something is, 2 the check could not run.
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
parts=()
trap '[ ${#parts[@]} = 0 ] || kill -KILL "${parts[@]}" 2>/dev/null || true; wait; rm -rf --one-file-system "$top"' EXIT
trap 'exit 2' INT TERM HUP
umask 022
chmod 755 "$top" # farm unit looks whether a service could get there

for part in data interface; do
    mkdir "$top/$part"
    tar --numeric-owner -xJpf "$here/farm-50022bf.tar.xz" --warning=no-timestamp -C "$top/$part"
    if [ -n "${FARM_DAMAGE:-}" ]; then (cd "$top/$part" && bash -ec "$FARM_DAMAGE"); fi
    unshare --mount --net --uts --pid --fork --kill-child=KILL --mount-proc \
        sh -c 'mount -t tmpfs -o mode=755 tmpfs /run && mkdir /run/netns && exec node "$@"' sh "$here/lib/$part.mjs" "$checkout" "$top/$part" >"$top/$part.log" 2>&1 &
    parts+=($!)
done
unfinished=0
for part in "${parts[@]}"; do wait "$part" || unfinished=$((unfinished + 1)); done
parts=()

node "$here/../lib/compare.mjs" "$here/expected" "$top/data/said" >>"$top/data.log" || true # without counts the check fails below
counts='^([0-9]+) (values compared|parts of the interface tried), ([0-9]+) .*'
grep -Ehv "$counts" "$top/data.log" "$top/interface.log" || true
read -r values different < <(sed -En "s/$counts/\\1 \\3/p" "$top/data.log") || { values=0 different=1; }
read -r tried lacking < <(sed -En "s/$counts/\\1 \\3/p" "$top/interface.log") || { tried=0 lacking=1; }
missing=$((different + lacking + unfinished))
echo "$values stored values compared, $tried parts of the interface tried, $missing missing"
exit $((missing != 0))
