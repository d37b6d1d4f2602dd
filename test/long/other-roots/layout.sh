#!/bin/sh
# layout.sh el9|el8|server FROM DIRECTORY [SLURM] copies a Debian root, and gives the copy the traits of an RPM one.
set -eu
kind=$1
cp -a "$2" "$3"
[ -z "${4-}" ] || cp -a "$4/usr" "$3/"
cd "$3"

rm -rf var/lib/dpkg var/lib/apt var/cache/* etc/apt etc/dpkg usr/lib/apt usr/share/doc usr/bin/apt* usr/bin/dpkg* etc/debian_version
find etc/systemd -name 'apt-*' -delete -o -name 'dpkg-*' -delete -o -name 'e2scrub*' -delete
# farm only looks whether this exists.
: >usr/bin/dnf
ln -sf bash usr/bin/sh
printf 'ID=stand-in\n' >usr/lib/os-release
[ "$kind" != server ] || exit 0

rm -rf usr/bin/perl* usr/lib/x86_64-linux-gnu/perl* usr/share/perl* etc/perl usr/bin/mksquashfs etc/ssh/ssh_host_*
rm -rf usr/lib/systemd/systemd-networkd* usr/lib/systemd/system/systemd-networkd* etc/chrony
printf '[main]\n' >etc/NetworkManager/NetworkManager.conf

# authselect keeps the files of PAM and NSS elsewhere, and leaves systemd out of the line for shadow.
mkdir etc/authselect
printf 'passwd: files systemd\ngroup: files systemd\nshadow: files\nhosts: files dns\n' >etc/authselect/nsswitch.conf
ln -sf /etc/authselect/nsswitch.conf etc/nsswitch.conf
for name in system-auth password-auth; do
  cat >"etc/authselect/$name" <<END
auth required pam_env.so
auth [default=1 ignore=ignore success=ok] pam_usertype.so isregular
auth [default=1 ignore=ignore success=ok] pam_localuser.so
auth sufficient pam_unix.so
auth required pam_deny.so
account required pam_unix.so
password sufficient pam_unix.so sha512 shadow
password required pam_deny.so
session required pam_limits.so
-session optional pam_systemd.so
session required pam_unix.so
END
  ln -s "/etc/authselect/$name" "etc/pam.d/$name"
done
rm etc/pam.d/common-*
mkdir -p usr/lib/pam.d
find etc/pam.d usr/lib/pam.d -type f -exec sed -i -E \
  's/^@include common-(auth|password)$/\1 substack system-auth/; s/^@include common-(account|session).*/\1 include system-auth/' {} +
sed -i 's/system-auth/password-auth/' etc/pam.d/sshd
chmod 0 etc/shadow etc/gshadow

config=$(echo usr/lib/modules/*/config)
echo 'CONFIG_PSI_DEFAULT_DISABLED=y' >>"$config"
if [ "$kind" = el9 ]; then
  # Warewulf's images have no NTP client.
  find etc/systemd usr/lib/systemd usr/sbin -name 'chrony*' -delete
else
  # The server's Node.js needs this library. A node must work without it.
  rm usr/lib/x86_64-linux-gnu/libatomic.so.*
  sed -i '/^CONFIG_RD_ZSTD=/d; /^CONFIG_SQUASHFS_ZSTD=/d' "$config"
  sed -i '/^Include /d' etc/ssh/sshd_config
  printf 'pool pool.invalid iburst\nmakestep 1.0 3\n' >etc/chrony.conf
  printf 'DAEMON_OPTS="-f /etc/chrony.conf"\n' >etc/default/chrony
  mkdir -p etc/selinux
  printf 'SELINUX=enforcing\n' >etc/selinux/config
fi
chmod 555 .
