# Finds a NIC with a link, and makes it a port of the bond if there is one.

# Lists wired Ethernet NICs: ARPHRD_ETHER, backed by a device, not wireless.
list_nics() {
    for path in /sys/class/net/*; do
        [ -e "$path/device" ] && [ "$(cat "$path/type")" = 1 ] && [ ! -d "$path/wireless" ] && echo "${path##*/}"
    done
}

# Lists the candidate NICs: the boot NIC if it is known and present, otherwise all.
candidates() {
    for nic in $(list_nics); do
        [ "$(cat "/sys/class/net/$nic/address")" = "$bootmac" ] && echo "$nic" && return
    done
    [ -n "$bootmac" ] && [ "$only_boot_nic" = yes ] || list_nics
}

has_link() {
    { read -r carrier <"/sys/class/net/$1/carrier"; } 2>/dev/null && [ "$carrier" = 1 ]
}

# Waits a second, or less if one of the NICs $1 gets a link.
wait_a_second() {
    for _ in 1 2 3 4 5 6 7 8 9 10; do
        usleep 100000
        for nic in $1; do
            has_link "$nic" && return
        done
    done
}

# Waits up to $1 seconds for a link on a candidate NIC. Autonegotiation and USB enumeration can take seconds.
wait_for_link() {
    waited=0
    while [ "$waited" -lt "$1" ]; do
        refused=
        for nic in $(candidates); do
            ip_error=$(ip link set "$nic" up 2>&1) || refused="$nic: ${ip_error##*: }"
            has_link "$nic" && return 0
        done
        if [ $((waited % 5)) = 0 ]; then
            found=$(candidates | xargs)
            if [ -n "$found" ]; then
                say "waiting for a link on $found"
            else
                say "waiting for a network card${bootmac:+ with address $bootmac}"
            fi
            [ -z "$refused" ] || say "cannot bring up $refused"
            [ -n "$found" ] && [ -z "$refused" ] || report_missing_firmware
            [ "$waited" != 5 ] || report_unusable_cards
            [ "$waited" -lt 15 ] || [ -n "$found" ] || reboot_if_omitted
            [ "$waited" -lt 15 ] || [ -n "$(list_nics)" ] || reboot_if_partial
            load_drivers
        fi
        wait_a_second "$found"
        waited=$((waited + 1))
    done
    return 1
}

# Makes $nic the only port of a new bond, and sets $nic to the bond. A NIC must go down to join, which an NFS root would
# not survive later. Without the driver the node boots on the NIC alone, and its root reports that.
enter_bond() {
    [ -n "$bond_mode" ] || return 0
    modprobe -q bonding max_bonds=0
    if [ ! -e /sys/class/net/bonding_masters ]; then
        say "booting without the bond, since this initramfs has no bonding driver"
        return 0
    fi
    local settings=/sys/class/net/boot/bonding
    # Taking the port down for each attempt would restart the switch's spanning tree each time.
    [ ! -e "/sys/class/net/boot/lower_$nic" ] || { nic=boot && return 0; }
    [ ! -e "$settings" ] || echo -boot >/sys/class/net/bonding_masters
    echo +boot >/sys/class/net/bonding_masters
    echo "$bond_mode" >"$settings/mode"
    echo 100 >"$settings/miimon"
    [ "$bond_mode" != 802.3ad ] || { echo fast >"$settings/lacp_rate" && echo layer3+4 >"$settings/xmit_hash_policy"; }
    ip link set "$nic" down
    echo "+$nic" >"$settings/slaves"
    ip link set boot up
    say "$nic is a port of the bond boot ($bond_mode)"
    nic=boot
    for _ in $(seq 30); do
        has_link boot && return
        wait_a_second boot
    done
    return 1
}
