# Leaves in /dev and /run what the root's programs need from the initramfs.

# Creates device nodes whose modules load on first open, such as /dev/net/tun. udev sets their owners later; tun and
# fuse are open to all users.
make_device_nodes() {
    while read -r module node type; do
        case $type in c[0-9]*:*) ;; *) continue ;; esac
        [ ! -e "/dev/$node" ] || continue
        case $node in */*) mkdir -p "/dev/${node%/*}" ;; esac
        numbers=${type#c}
        mode=0600
        [ "$module" != tun ] || mode=0666
        mknod -m "$mode" "/dev/$node" c "${numbers%:*}" "${numbers#*:}"
    done <"/newroot/lib/modules/$(uname -r)/modules.devname"
    [ ! -e /dev/fuse ] || chmod 0666 /dev/fuse
}

# Gives the root the firmware of the loaded drivers that only the initramfs has. A driver may ask for it each time that
# a port comes up.
keep_added_firmware() {
    local setting=/sys/module/firmware_class/parameters/path
    [ -e /etc/farm/added-firmware ] || return 0
    files=$(while read -r name file; do [ ! -e "/sys/module/$name" ] || echo "$file"; done </etc/farm/added-firmware)
    [ -n "$files" ] && [ -z "$(cat "$setting")" ] || return 0
    mkdir -p /run/farm/firmware
    echo "$files" | xargs tar -c -C /lib/firmware | tar -x -C /run/farm/firmware
    printf %s /run/farm/firmware >"$setting"
}

# Writes this boot's settings for the agent. Each value was checked in /etc/udhcpc.script or comes from sysfs.
write_boot_env() {
    {
        echo "FARM_SERVER=$server"
        echo "FARM_ROOT=$root_name"
        echo "FARM_INTERFACE=$nic"
        echo "FARM_MAC=$mac"
        echo "FARM_ADDRESS=$address"
        echo "FARM_PREFIX=$prefix"
        echo "FARM_ROUTER=$router"
        echo "FARM_DNS=$dns"
        echo "FARM_DOMAIN=$domain"
        echo "FARM_HOSTNAME=$hostname"
        [ "$sealed" = no ] || echo FARM_SEALED=yes
        [ "$sealed" = no ] || echo "FARM_PUBLIC_SERVER=$public_server"
    } >/run/farm/boot.env
}

# Writes the lease's name servers. Where another DHCP server assigns the addresses, /etc/resolv.conf links to this file.
write_resolv_conf() {
    {
        echo "# From the lease of $dhcp_server. To use other servers, set name_servers in farm.yaml."
        [ -z "$search$domain" ] || echo "search ${search:-$domain}"
        for name_server in $dns; do
            echo "nameserver $name_server"
        done
    } >/run/farm/resolv.conf
}
