#!/bin/busybox sh
# The initramfs of a server in the failover test: drivers, NIC names and addresses, then the root on its first disk.
# The kernel passes the words nic=, ip0= and ip1= of its command line as variables.
: "${nic:?}" "${ip0:?}" "${ip1:?}"
/bin/busybox --install -s /bin
mount -t devtmpfs devtmpfs /dev
for module in /modules/*; do insmod "$module"; done
ip link set eth1 name link0
ip link set eth0 name "$nic"
ip address add "$ip0/24" dev "$nic"
ip address add "$ip1/24" dev link0
for name in lo link0 "$nic"; do ip link set "$name" up; done
until [ -b /dev/vda ]; do sleep 0.1; done
mount -t ext4 /dev/vda /root
exec switch_root /root /sbin/init
