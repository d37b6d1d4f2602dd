# A root in RAM: a squashfs from the server, other nodes or a boot medium, under a writable tmpfs.

# Splits ram:URL,OPTION... or stream:URL,OPTION... of farm.root.
parse_packed_root() {
    rest=${root#*:}
    url=${rest%%,*}
    sha256=
    pieces=
    bytes=
    overlay=
    peers=no
    old_ifs=$IFS
    IFS=,
    for option in ${rest#"$url"}; do
        case $option in
            sha256=*) sha256=${option#sha256=} ;;
            pieces=*) pieces=${option#pieces=} ;;
            bytes=*) bytes=${option#bytes=} ;;
            overlay=*) overlay=${option#overlay=} ;;
            peers=*) peers=${option#peers=} ;;
        esac
    done
    IFS=$old_ifs
    case $bytes in *[!0-9]*) bytes= ;; esac
    case $url in
        http://*)
            origin=${url#http://}
            origin=http://${origin%%/*}
            ;;
        medium) origin=http://$public_server ;;
        *)
            origin=http://$public_server
            url=$origin$url
            ;;
    esac
    [ "$sealed" = no ] || origin=http://$server
    root_name=$url
}

# Checks that RAM holds the root plus 120 MB for systemd and the agent.
enough_memory() {
    total=0
    free=0
    while read -r key value _; do
        case $key in
            MemTotal:) total=$((value / 1000)) ;;
            MemAvailable:) free=$((value / 1000)) ;;
        esac
    done </proc/meminfo
    # switch_root frees the initramfs.
    free=$((free + $(du -xsk / 2>/dev/null | cut -f 1) / 1000))
    needed=$(((bytes + 999999) / 1000000 + 120))
    [ "$free" -ge "$needed" ] || version_failure "the root in memory needs $needed MB, and $free of this machine's $total MB are free"
}

# Downloads the root into /run, which the new root inherits. A failed step cleans up for the next attempt.
fetch_root() {
    parse_packed_root
    [ -z "$bytes" ] || enough_memory || return 1
    mkdir -p /run/farm/image /run/farm/below /run/farm/writes
    tmpfs_size=90%
    [ -z "$bytes" ] || tmpfs_size=$((bytes + 65536))
    # The root is compressed already, and must outlast the loss of network swap.
    if ! mount -t tmpfs -o "mode=0700,size=$tmpfs_size,noswap" tmpfs /run/farm/image 2>/dev/null; then
        say "the root in memory may be swapped out, since Linux before 6.4 has no noswap"
        mount -t tmpfs -o "mode=0700,size=$tmpfs_size" tmpfs /run/farm/image
    fi
    if get_root /run/farm/image/root.squashfs; then
        if [ -n "$sha256" ] && [ "$digest" != "$sha256" ]; then
            failure="refused: the checksum of $url is wrong (sha256 $(echo "$digest" | cut -c 1-12)..., not $(echo "$sha256" | cut -c 1-12)...)"
        elif { [ "$url" = medium ] || check_signature "$url"; } &&
            mount_overlayfs /run/farm/image/root.squashfs ro,loop size=50% && unpack_overlay; then
            return 0
        fi
    fi
    stop_seeding
    umount /newroot 2>/dev/null
    umount /run/farm/writes 2>/dev/null
    umount /run/farm/below 2>/dev/null
    umount /run/farm/image
    return 1
}

# Copies the root to file $1 and sets $digest. Boot media need no signature: the key would be on the same medium.
get_root() {
    if [ "$url" = medium ]; then
        copy_from_medium "$1"
    else
        say "fetching $url"
        { [ "$peers" = yes ] && fetch_from_peers "$1"; } || fetch "$url" "$1" "$bytes"
    fi
}

# Looks for the root on every disk for half a minute: a USB drive takes seconds to appear, and a CD to spin up.
copy_from_medium() {
    modprobe isofs
    # By name, since an image that blacklists USB drives must still boot from one.
    modprobe -q usb_storage
    mkdir -p /run/farm/medium
    for _ in $(seq 30); do
        load_all_drivers
        for disk in /sys/block/*; do
            [ -e "$disk/device" ] && mount -t iso9660 -o ro "/dev/${disk##*/}" /run/farm/medium 2>/dev/null || continue
            digest=
            if [ -e "/run/farm/medium/$sha256.squashfs" ]; then
                say "copying the root from ${disk##*/} into memory"
                digest=$(tee "$1" <"/run/farm/medium/$sha256.squashfs" | sha256sum | cut -d ' ' -f 1)
            fi
            umount /run/farm/medium
            [ -z "$digest" ] || return 0
        done
        sleep 1
    done
    failure="no CD or USB drive has the root: reinsert the boot medium"
    return 1
}

# Mounts the squashfs $1 with the options $2, under a tmpfs with the options $3.
mount_overlayfs() {
    failure=$(mount -t squashfs -o "$2" "$1" /run/farm/below 2>&1) || version_failure "$failure" || return 1
    mount -t tmpfs -o "mode=0755,$3" tmpfs /run/farm/writes
    mkdir /run/farm/writes/upper /run/farm/writes/work
    # xino gives all files one device number. Otherwise the agent would treat them as mount points and hide them from
    # jobs and /mfs.
    layers=lowerdir=/run/farm/below,upperdir=/run/farm/writes/upper,workdir=/run/farm/writes/work,xino=on
    failure=$(mount -t overlay -o "$layers" overlay /newroot 2>&1) || version_failure "$failure"
}

# Unpacks this node's files: host name, keys, openmosix.map, the agent.
unpack_overlay() {
    [ -n "$overlay" ] || return 0
    fetch "$origin$overlay.gz" /run/farm/overlay.tar.gz && check_signature "$origin$overlay.gz" || return 1
    failure=$(tar -x -z -p -f /run/farm/overlay.tar.gz -C /newroot 2>&1) || return 1
    rm /run/farm/overlay.tar.gz
}
