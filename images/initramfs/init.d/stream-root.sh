# A streamed root: a squashfs whose pieces farm-pack fetches when they are read, under the tmpfs of ram-root.sh.

load_stream_modules() {
    modprobe -a squashfs overlay
    modprobe nbd nbds_max=0 max_part=0
}

# A failed step cleans up for the next attempt, but for the device: it serves the same file then.
stream_root() {
    parse_packed_root
    [ -n "$stream_device" ] && [ "$streamed_url" = "$url" ] || attach_stream || return 1
    mkdir -p /run/farm/below /run/farm/writes
    mount_overlayfs "$stream_device" ro size=25% && mount_scratch && unpack_overlay && return 0
    umount -l /newroot /run/farm/writes /run/farm/below 2>/dev/null
    return 1
}

# Sets $stream_device. The checksum of the piece list vouches for every byte that it delivers.
attach_stream() {
    say "streaming $url"
    fetch "$url.pieces" /run/farm/root.pieces || return 1
    if [ "$digest" != "$pieces" ]; then
        failure="refused: the checksum of $url.pieces is wrong"
        return 1
    fi
    check_signature "$url.pieces" || return 1
    # The first character of the path becomes the `@` by which systemd spares the process.
    if ! stream_device=$(/bin/farm-pack stream "$url" /run/farm/root.pieces 2>/run/farm/pack.log </dev/null); then
        failure=$(tail -n 1 /run/farm/pack.log)
        case $failure in *'has no driver'* | *'NBD device'*) version_failure "$failure" ;; esac
        return 1
    fi
    streamed_url=$url
}

# Users can fill these directories, and must not take the room in which accounts and keys are replaced.
mount_scratch() {
    for directory in /newroot/tmp /newroot/var/tmp /newroot/var/spool/cups; do
        [ -d "$directory" ] && [ ! -L "$directory" ] || continue
        options=$(stat -c mode=%a,uid=%u,gid=%g "$directory")
        failure=$(mount -t tmpfs -o "nosuid,nodev,size=25%,$options" tmpfs "$directory" 2>&1) || return 1
    done
}
