#!/bin/sh
# packages.sh SUITE DIRECTORY MIRROR installs Debian's counterparts of the packages in a node image of Rocky Linux. The
# kernel lies beside its modules, as an RPM package leaves it in a container.
set -eu
suite=$1 root=$2 mirror=$3
packages=systemd-sysv,udev,dbus,kmod,iproute2,procps,netbase,nfs-common,openssh-server,network-manager,libnss-systemd
packages=$packages,chrony,passwd,pamtester
# shellcheck disable=SC2016 # mmdebstrap runs this
merge_usr='for name in bin sbin lib lib64; do mkdir -p "$1/usr/$name" && ln -s "usr/$name" "$1/$name"; done'
case $suite in
  bullseye) set -- --include=libatomic1,squashfs-tools,xz-utils,zstd --setup-hook="$merge_usr" ;;
  *) set -- --include=munge ;;
esac
mmdebstrap --quiet --variant=apt --dpkgopt=force-unsafe-io --include="$packages" "$@" \
  --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/locale/*' \
  "$suite" "$root" "deb $mirror $suite main"

cp /etc/resolv.conf "$root/etc/"
chroot "$root" sh -ec 'cd /tmp; apt-get -qq update
  apt-get -qq download $(apt-cache depends linux-image-amd64 | sed -n "s/.*Depends: //p") shim-signed grub-efi-amd64-signed
  for deb in *.deb; do dpkg-deb --extract "$deb" unpacked; done'
from=$root/tmp/unpacked
release=$(ls "$from/lib/modules")
modules=$root/usr/lib/modules/$release
mkdir -p "$root/usr/lib/modules" "$root/boot/efi/EFI/rocky"
mv "$from/lib/modules/$release" "$modules"
mv "$from/boot/vmlinuz-$release" "$modules/vmlinuz"
mv "$from/boot/config-$release" "$modules/config"
mv "$from/usr/lib/shim/shimx64.efi.signed" "$root/boot/efi/EFI/rocky/shimx64.efi"
mv "$from/usr/lib/grub/x86_64-efi-signed/grubnetx64.efi.signed" "$root/boot/efi/EFI/rocky/grubx64.efi"

# Drivers that no machine of the lab has only slow the import down.
cd "$modules/kernel"
rm -rf sound drivers/gpu drivers/media drivers/staging drivers/iio drivers/infiniband drivers/comedi drivers/net/wireless
find drivers/net/ethernet drivers/scsi -mindepth 1 -maxdepth 1 -type d ! -name intel -exec rm -r {} +
chroot "$root" depmod "$release"
rm -r "${root:?}"/tmp/*
