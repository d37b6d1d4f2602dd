#!/bin/sh
# Puts a switch with LACP between the two NICs of a lab's first machine and the server: switch.sh DIRECTORY
# Open vSwitch forwards in user space, so the host needs no module. It ends with the lab.
set -eu
export OVS_RUNDIR="$1" OVS_LOGDIR="$1" OVS_DBDIR="$1" OVS_SYSCONFDIR="$1"

ovsdb-tool create "$1/conf.db"
ovsdb-server "$1/conf.db" --remote="punix:$1/db.sock" --pidfile --detach --log-file
ovs-vsctl --no-wait init
ovs-vswitchd --disable-system --pidfile --detach --log-file

ip link set labtap0 nomaster
ip link set labtap0-1 nomaster
# Firmware speaks no LACP, so the switch falls back to the first port until the node does.
ovs-vsctl add-br uplink -- set bridge uplink datapath_type=netdev \
    -- add-bond uplink pc labtap0 labtap0-1 lacp=active bond_mode=balance-tcp other_config:lacp-time=fast \
    other_config:lacp-fallback-ab=true other_config:bond-primary=labtap0 \
    -- add-port uplink campus tag=42 -- set interface campus type=internal
ip link set uplink master farm0 up
ip address add 10.80.0.1/24 dev campus
ip link set campus up
