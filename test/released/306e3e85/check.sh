#!/bin/bash
# Checks that farm opens what version 306e3e85 (0.6.0) stored, and has all that its manual offers.
#
#   check.sh CHECKOUT     a checkout that is built: bin/farm and dist/
#
# The parts of lib/look.mjs and lib/interface.mjs run side by side, each in its own namespaces and on its own copy of the
# fixture. Their answers are compared with expected/. Prints what is missing, then one line of counts.
# Exit status: 0 nothing is missing, 1 something is, 2 the check could not run.
#
# Needs root, Node.js, and `releasedPackages` of scripts/ready.mjs.
#
# FARM_DAMAGE='COMMAND' first runs in the unpacked fixture, to see that damage is found. FARM_KEEP=DIR keeps the answers.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
fail() { echo "check.sh: $1" >&2; exit 2; }
if [ $# != 1 ] || [ ! -x "$1/bin/farm" ]; then fail "name a checkout, a directory with bin/farm"; fi
[ "$(id -u)" = 0 ] || fail "only root can make the namespaces and open the ports"
for program in busybox curl ip node openssl scp script ssh /usr/sbin/sshd tar unshare xz; do
    command -v "$program" >/dev/null || fail "$program is missing; npm test installs it"
done
checkout=$(cd "$1" && pwd)
top=$(mktemp -d "${TMPDIR:-/tmp}/farm-306e3e85-XXXXXX")
pids=()
trap '[ ${#pids[@]} = 0 ] || kill -KILL "${pids[@]}" 2>/dev/null || true; wait; rm -rf --one-file-system "$top"' EXIT
trap 'exit 2' INT TERM HUP
umask 022
mkdir "$top/said"

for each in look/{samples,trees,room} interface/{program,calls}; do
    part=${each#*/}
    mkdir "$top/$part"
    tar --numeric-owner -xJpf "$here/farm-306e3e85.tar.xz" --warning=no-timestamp -C "$top/$part"
    if [ -n "${FARM_DAMAGE:-}" ]; then (cd "$top/$part" && bash -ec "$FARM_DAMAGE"); fi
    "$here/../75124a71/lib/isolated.sh" node "$here/lib/${each%/*}.mjs" "$checkout" "$top" "$part" &
    pids+=($!)
done
status=0
for pid in "${pids[@]}"; do wait "$pid" || status=1; done
pids=()
if [ -n "${FARM_KEEP:-}" ]; then cp -r "$top/said" "$FARM_KEEP"; fi

node "$here/../lib/compare.mjs" "$here/expected" "$top/said" || status=1
exit $status
