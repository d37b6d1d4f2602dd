# Explains why a network card has no interface or cannot come up.

# Reports firmware that drivers failed to load. Called only after a failure, since many NICs work without it.
report_missing_firmware() {
    file=$(dmesg | sed -n 's/.*firmware load for \([^ ]*\) failed.*/\1/p' | tail -n 1)
    [ -n "$file" ] || return 0
    package=
    while read -r pattern name _; do
        # shellcheck disable=SC2254 # it is a pattern
        case $file in $pattern) package=${name#-} && break ;; esac
    done </etc/farm/firmware-packages
    say "the likely cause: the image lacks the firmware $file"
    say "add its package${package:+ (in Debian 13: $package)} to the recipe, and build the image again"
}

# Says why the Ethernet card in the sysfs directory $1 has no interface, and what to do.
explain_card() {
    card="the network card $(cut -c 3- "$1/vendor"):$(cut -c 3- "$1/device") at ${1##*/}"
    # This lists the modules that would be loaded, the driver last.
    if modules=$(modprobe -D "$(cat "$1/modalias")" 2>/dev/null) && [ -z "$modules" ]; then
        say "the driver of $card is blacklisted"
        say "remove it from modprobe.d in the image or the overlay, or from kernel_args"
    elif [ -z "$modules" ] && [ ! -e "$1/driver" ]; then
        say "$card has no driver in this initramfs"
        say "give the image a newer kernel or the vendor's driver (farm docs images/software#drivers), or use another card"
    else
        driver=${modules##*insmod } && driver=${driver%%.ko*} && driver=${driver##*/}
        say "the driver ${driver:+$driver }has made no interface for $card"
        dmesg | grep -F "${1##*/}: " | tail -n 2 | while read -r line; do say "the kernel says: ${line#*: }"; done
        say "it may need firmware, an option in modprobe.d, or a newer kernel (farm docs troubleshooting#the-initramfs-finds-no-network)"
    fi
}

# Explains the cards that have no interface. An initramfs that lacks drivers cannot tell, and reboots instead.
report_unusable_cards() {
    [ ! -e /etc/farm/partial ] && [ -z "$(omitted_drivers)" ] || return 0
    card=
    for device in /sys/bus/pci/devices/*; do
        grep -qs ^0x0200 "$device/class" || continue
        [ -n "$(ls -d "$device/net" "$device"/*/net 2>/dev/null)" ] || explain_card "$device"
    done
    [ -z "$card$(list_nics)" ] || return 0
    say "no network card is on the PCI bus; enable it in the PC's firmware"
    # Only its driver knows that a USB device is a NIC, so this lists all of the classes that NICs use.
    for device in /sys/bus/usb/devices/*:*; do
        [ ! -e "$device/driver" ] && grep -Eqs '^(02|e0|ef|ff)' "$device/bInterfaceClass" || continue
        echo "$(cat "${device%:*}/idVendor"):$(cat "${device%:*}/idProduct")"
    done | sort -u | while read -r id; do
        say "the USB device $id has no driver; if it is the network card, give the image a newer kernel"
    done
}
