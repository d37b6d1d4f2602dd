# Runs SSSD with the farm's configuration, apart from the system's SSSD, so that the server's own logins never see it.
# Call it in new mount and pid namespaces. Arguments: the directories of the configuration, and for the sockets.
set -eu
configuration=$1 sockets=$2
umask 022
mkdir -p "$sockets/private"
chmod 0750 "$sockets/private"
mount -t proc proc /proc

# SSSD accepts only files that belong to root alone.
mount -t tmpfs -o mode=0700 tmpfs /etc/sssd
cp -RL "$configuration/." /etc/sssd
mkdir -p /etc/sssd/conf.d
chmod -R go= /etc/sssd

mount -t tmpfs -o mode=0755 tmpfs /var/lib/sss
cd /var/lib/sss
mkdir -p gpo_cache mc pipes pubconf/krb5.include.d run
mkdir -m 0700 db
mount --bind "$sockets" pipes

# The system's SSSD has its pid file in /run. The rest must stay, since /etc/resolv.conf may lead there.
mount --rbind /run run
mount -t tmpfs -o mode=0755 tmpfs /run
find "$PWD/run" -mindepth 1 -maxdepth 1 ! -name 'sssd*' -exec ln -s -t /run {} +
mkdir /run/sssd

# Users' Kerberos tickets would stay in /tmp.
mount -t tmpfs tmpfs /tmp
exec sssd --interactive --logger=stderr
