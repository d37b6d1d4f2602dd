# Loads drivers, and reboots for the whole initramfs if this one lacks that of the NIC.

# Loads drivers until no new devices appear, since a driver may add a bus (virtio, USB). Disk controllers (PCI class 01)
# are not needed to boot, and are left to the root's udev unless $disks=yes. Like udev, this reads uevent: the
# auxiliary bus, where mlx4_core puts its Ethernet ports, has no file modalias.
load_drivers() {
    seen=
    for _ in 1 2 3 4 5; do
        aliases=$(sed -n 's/^MODALIAS=//p' /sys/bus/*/devices/*/uevent 2>/dev/null | sort -u)
        [ "$disks" = yes ] || aliases=$(printf '%s\n' "$aliases" | grep -v '^pci:.*bc01')
        [ "$aliases" != "$seen" ] || break
        seen=$aliases
        printf '%s\n' "$aliases" | tr '\n' '\0' | xargs -0 modprobe -a -q 2>/dev/null
    done
}

# Loads the drivers of USB keyboards by name. A keyboard appears a second or more after its controller, or is plugged in
# at a prompt, when load_drivers has long returned.
load_keyboard_drivers() {
    [ ! -d /sys/bus/usb ] || modprobe -a -b -q usbhid hid_generic 2>/dev/null
}

load_all_drivers() {
    disks=yes
    load_drivers
}

# Lists the drivers that this PC's network cards need, and that the common initramfs leaves out for their large firmware.
omitted_drivers() {
    [ -e /etc/farm/omitted-drivers ] || return 0
    # Some of Cavium's cards have the class of a processor.
    for modalias in $(sed -n 's/^MODALIAS=\(.*bc0[2B].*\)/\1/p' /sys/bus/pci/devices/*/uevent 2>/dev/null); do
        while read -r pattern name; do
            # shellcheck disable=SC2254 # it is a pattern
            case $modalias in $pattern) echo "$name" && break ;; esac
        done </etc/farm/omitted-drivers
    done
}

# After a first boot that does not report its modules, the server sends the whole initramfs.
reboot_if_omitted() {
    [ -z "$mac" ] && omitted=$(omitted_drivers | sort -u | xargs) && [ -n "$omitted" ] || return 0
    say "the driver $omitted and its firmware are only in the whole initramfs; rebooting once to get it"
    reboot -f
}

# A partial initramfs has only the modules of the node's last boot. After this boot the server sends the whole one.
reboot_if_partial() {
    reboot_if_omitted
    # Once a NIC has had an address, no driver is missing.
    [ -e /etc/farm/partial ] && [ -z "$mac" ] || return 0
    say "this initramfs may lack the driver of the network card; rebooting for the whole one"
    reboot -f
}
