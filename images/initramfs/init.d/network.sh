# Gets a DHCP lease, and with it the addresses of the server and the root.

# Requests a lease on NIC $1. On success, the udhcpc script writes /run/farm/lease.
get_lease() {
    rm -f /run/farm/lease
    link_changes=$(cat "/sys/class/net/$1/carrier_changes")
    say "asking for an address on $1 ($(cat "/sys/class/net/$1/address"))"
    # Six requests three seconds apart: a switch port in spanning tree's listening state drops the first ones. Option 119
    # is the search list, which not every busybox knows by name.
    udhcpc -i "$1" $no_client_id -s /etc/udhcpc.script -V "$vendor" -O mtu -O rootpath -O 119 -f -n -q -t 6 -T 3 >/run/farm/udhcpc.log 2>&1
    [ -s /run/farm/lease ]
}

# Succeeds if the link has gone down since the lease was requested. Many drivers reset their card for the lease's MTU.
has_lost_link() {
    [ "$(cat "/sys/class/net/$nic/carrier_changes")" != "$link_changes" ]
}

configure_network() {
    only_boot_nic=yes
    local delay=2 # keeps the caller's backoff intact
    while :; do
        if wait_for_link 30; then
            for nic in $(candidates); do
                has_link "$nic" && enter_bond && get_lease "$nic" && return
            done
            say "no DHCP server answered on: $(candidates | xargs)"
            [ "$only_boot_nic" = yes ] || reboot_if_partial
        elif [ -n "$bootmac" ] && [ "$only_boot_nic" = yes ]; then
            only_boot_nic=no
            say "no card with a link has the address $bootmac of BOOTIF; every card is tried now"
            continue
        else
            say "no network card has a link; cards: $(list_nics | xargs)"
            reboot_if_partial
        fi
        back_off
    done
}

# Gets a lease, which also supplies settings missing from the command line. Repeated before each attempt to get the
# root: another DHCP server may have replied first, or the node's address in farm.yaml may have been corrected.
join_network() {
    local delay=2 # keeps the caller's backoff intact
    while ! try_network; do
        if has_lost_link; then
            # The new lease shows that the switch forwards again, which takes up to 30 seconds longer than the link.
            say "the link of $nic went down; asking again when it is back"
        else
            say "cannot boot: $failure"
            back_off
        fi
    done
    tell_trial network "$server $mac $address"
}

try_network() {
    rm -f /run/farm/trial/network
    [ "$sealed" = no ] || ip link delete farm0 2>/dev/null
    sealed=no
    [ -z "$nic" ] || ip -4 addr flush dev "$nic"
    configure_network
    mac=$(cat "/sys/class/net/$nic/address")
    . /run/farm/lease
    say "$nic has $address/$prefix from $dhcp_server${router:+, router $router}"
    [ -z "$hostname" ] || hostname "$hostname"
    root=${given_root:-$root_path}
    server=$given_server
    if [ -z "$server" ]; then
        # The HTTP port is in the root's URL if it is not 80.
        case $root in
            ram:http://*) server=${root#ram:http://} && server=${server%%/*} ;;
            *) server=${next_server:-$dhcp_server} ;;
        esac
    fi
    case $root in /*) root=$server:$root ;; esac
    public_server=$server
    register_key || return 1
    [ "$sealed" = no ] || open_tunnel
}

# Another DHCP server's leases expire, and it would give the address to somebody else. This client stays behind to renew
# the lease. It configures nothing, since the root depends on the address.
keep_lease() {
    [ "$dhcp_server" != "${public_server%%:*}" ] || return 0
    udhcpc -i "$nic" $no_client_id -r "$address" -s /bin/true -f </dev/null >/dev/null 2>&1 &
}
