# 2027-01-08 14:02:11 by RouterOS 7.20.4
# software id = ABCD-1234
#
/interface wifi security
add name=staff passphrase="SECRET\"1"
/ip arp
add address=10.0.0.9 interface=bridge mac-address=02:00:00:00:00:09
/ip dhcp-server lease
add address=10.0.0.1 client-id=1:2:0:0:0:0:1 comment=ada mac-address=\
    02:00:00:00:00:01 server=lab
add address=10.0.0.2 comment="bo\
    b" mac-address=02:00:00:00:00:02 server="lab disabled=yes"
add address=pool-lab comment="B\C3\BCro\
    \_1" mac-address=02:00:00:00:00:03 server=lab
add address=10.0.0.4 comment=old disabled=yes mac-address=02:00:00:00:00:04
add block-access=yes comment=tv mac-address=02:00:00:00:00:05
/ip dhcp-server network
add address=10.0.0.0/16 gateway=10.0.255.254
