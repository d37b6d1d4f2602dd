#!/bin/bash
# Runs on a node of bench:work, as root.
#   node.sh user             adds the user ada, and the other nodes' names
#   node.sh sshd N           lets her log in on this node, which is number N
#   node.sh work [ARGUMENT]  runs /tmp/workload.sh as ada, on two CPUs, in a fresh copy of its input
set -e

as_ada() { setpriv --reuid=1000 --regid=1000 --clear-groups env HOME=/tmp/ada USER=ada SHELL=/bin/bash "$@"; }

# Appends the standard input to a file in /etc, which is read-only.
append() {
  cat "/etc/$1" - > "/run/$1"
  mount --bind "/run/$1" "/etc/$1"
}

case $1 in
user)
  echo 'ada:*:1000:1000::/tmp/ada:/bin/bash' | append passwd
  printf '127.0.0.1 localhost\n127.0.0.2 n2\n127.0.0.3 n3\n127.0.0.4 n4\n' | append hosts
  install -d -o 1000 -g 1000 /tmp/ada /tmp/ada/.ssh /tmp/input
  mount -t tmpfs tmpfs /dev/shm
  ;;
sshd)
  key=/tmp/ada/.ssh/id_ed25519
  [ -e $key ] || as_ada ssh-keygen -q -t ed25519 -N '' -f $key
  ssh-keygen -q -t ed25519 -N '' -f /run/host-key
  echo "127.0.0.$2 $(cat /run/host-key.pub)" >> /tmp/ada/.ssh/known_hosts
  printf 'Host n%s\n  HostName 127.0.0.%s\n' "$2" "$2" >> /tmp/ada/.ssh/config
  mkdir -p /run/sshd
  exec taskset -c 0,1 unshare --uts sh -c 'hostname "$0" && exec "$@"' "n$2" /usr/sbin/sshd -D -e -f /dev/null \
    -h /run/host-key -o "ListenAddress 127.0.0.$2" -o "AuthorizedKeysFile $key.pub" -o 'StrictModes no'
  ;;
work)
  rm -rf /tmp/work
  cp -a /tmp/input /tmp/work
  cd /tmp/work
  as_ada TIMES="$(< /tmp/times)" taskset -c 0,1 timeout 1800 /tmp/workload.sh "${@:2}" 2> /tmp/errors || touch /tmp/failed
  [ "$2" != prepare ] || cp -a . /tmp/input
  ;;
esac
