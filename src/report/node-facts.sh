#!/bin/sh
# Runs on a node for `farm report`. Prints a line for each fact: its kind, a space and its value.
# It needs only /sys and /proc, since an image may lack lspci and lsusb, and it reads no serial number.

# Sets $value to the first line of file $1, or to nothing if the machine has no such file.
get() {
    value=
    [ ! -r "$1" ] || read -r value <"$1"
}

# Sets $driver to the driver of the device in directory $1.
get_driver() {
    driver=none
    [ ! -L "$1/driver" ] || driver=$(readlink "$1/driver")
    driver=${driver##*/}
}

for name in sys_vendor product_name product_family board_vendor board_name bios_vendor bios_version bios_date; do
    get "/sys/class/dmi/id/$name"
    echo "$name $value"
done
if [ -d /sys/firmware/efi ]; then echo 'firmware UEFI'; else echo 'firmware BIOS'; fi
echo "kernel $(uname -r)"
sed -n '/^model name/ { s/^[^:]*: */cpu /p; q; }' /proc/cpuinfo
sed -n 's/^MemTotal: */memory /p' /proc/meminfo

for device in /sys/bus/pci/devices/*; do
    [ -d "$device" ] || continue
    line="pci ${device##*/}"
    for name in class vendor device subsystem_vendor subsystem_device; do
        get "$device/$name"
        line="$line ${value#0x}"
    done
    get_driver "$device"
    echo "$line $driver"
done

# USB drivers bind to interfaces, and the ids belong to the device above.
for interface in /sys/bus/usb/devices/*:*; do
    [ -d "$interface" ] || continue
    line="usb ${interface##*/}"
    for name in bInterfaceClass ../idVendor ../idProduct; do
        get "$interface/$name"
        line="$line $value"
    done
    get_driver "$interface"
    echo "$line $driver"
done

while read -r module _; do
    echo "module $module"
done </proc/modules

# Priorities 0 to 4 are the kernel's own warnings and errors; lines that programs write have higher ones.
if messages=$(dmesg -r); then
    printf '%s\n' "$messages" | sed -n 's/^<[0-4]>/warning /p'
    echo end
fi
