#!/bin/sh
# slurm.sh ROOT DIRECTORY MIRROR compiles the Slurm of Debian 13 for ROOT, whose own is too old, and installs it in
# DIRECTORY with the paths of its RPM packages. It needs a mount namespace of its own, and resumes an interrupted run.
set -eu
root=$1 output=$2 mirror=$3
work=$output.work
mkdir -p "$work/root" "$work/upper" "$work/scratch"
mount -t overlay -o "lowerdir=$root,upperdir=$work/upper,workdir=$work/scratch" overlay "$work/root"
mount -t proc proc "$work/root/proc"
echo "deb-src $mirror trixie main" >"$work/root/etc/apt/sources.list.d/slurm.list"
[ -e "$work/root/tmp/source/Makefile" ] || chroot "$work/root" sh -ec 'cd /tmp; apt-get -qq update
  apt-get -qq install --no-install-recommends gcc libc6-dev make pkgconf python3-minimal bzip2 xz-utils libmunge-dev libdbus-1-dev
  apt-get -qq source --download-only slurm-wlm
  mkdir -p source; tar -xf slurm-wlm_*.orig.tar.* -C source --strip-components=1; cd source
  ./configure --quiet --prefix=/usr --libdir=/usr/lib64 --sysconfdir=/etc/slurm --disable-static --disable-debug \
    --disable-optimizations --disable-dependency-tracking --disable-slurmrestd --disable-x11 CFLAGS=-O0' >&2
chroot "$work/root" sh -ec 'cd /tmp/source
  make -s -C src
  make -s -C src install-strip DESTDIR=/tmp/installed
  make -s -C etc slurmd.service
  install -D -m 0644 -t /tmp/installed/usr/lib/systemd/system etc/slurmd.service' >&2
umount -R "$work/root"
mv "$work/upper/tmp/installed" "$output"
rm -rf --one-file-system "$work"
