# Gets the root until that succeeds, and mounts one that is on NFS. ram-root.sh and stream-root.sh have the
# other kinds.

# Only the administrator can fix an invalid farm.root, so pause before checking again.
mount_root() {
    delay=2
    while :; do
        if try_root; then
            check_root && return
            umount -l /newroot
        fi
        report_failure "cannot boot: $failure"
        back_off
        join_network
    done
}

# Fetches or mounts the root, whichever farm.root asks for. If that fails, $failure says why.
try_root() {
    case $root in
        ram:http://*/* | ram:/* | ram:medium,*)
            modprobe -a loop squashfs overlay
            how="in memory"
            fetch_root
            ;;
        stream:http://*/*)
            load_stream_modules
            how=streamed
            stream_root
            ;;
        *.*.*.*:/*)
            modprobe -a nfs nfsv3
            how=mounted
            mount_nfs
            ;;
        *)
            failure="the kernel command line has no farm.root=ADDRESS:PATH, ram:URL or stream:URL, and DHCP no root-path (it is: $root)"
            false
            ;;
    esac
}

# Checks for the required directories and init. An absolute symlink cannot be followed from here, so it need only exist.
check_root() {
    for directory in dev proc sys run; do
        [ -d "/newroot/$directory" ] || version_failure "the root $root_name has no directory /$directory" || return 1
    done
    [ -e /newroot/sbin/init ] || [ -L /newroot/sbin/init ] || version_failure "the root $root_name has no /sbin/init"
}

# Splits farm.root into arguments for mount(2).
parse_nfs_root() {
    root_address=${root%%:*}
    rest=${root#*:}
    root_path=${rest%%,*}
    port=2049
    extra_options=
    old_ifs=$IFS
    IFS=,
    for option in ${rest#"$root_path"}; do
        case $option in
            '') ;;
            port=*) port=${option#port=} ;;
            *) extra_options=$extra_options,$option ;;
        esac
    done
    IFS=$old_ifs
    root_options=vers=3,proto=tcp,mountproto=tcp,nolock,hard,addr=$root_address,port=$port,mountport=$port$extra_options
}

mount_nfs() {
    parse_nfs_root
    root_name=$root_address:$root_path
    say "mounting $root_name"
    failure=$(mount -i -t nfs -o "$root_options" "$root_name" /newroot 2>&1) && return
    case $failure in *'No such device') version_failure "$failure (the kernel has no NFS client)" ;; esac
    return 1
}
