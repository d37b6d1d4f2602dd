# Tells the server how far the boot is, with a key that signs those reports.

# Reports a stage to the server: stage NAME DETAIL. Best effort, in the background, three seconds at most.
stage() {
    [ -n "$server" ] || return 0
    sh /etc/report-stage "$server" "$mac" "$1" "$2" </dev/null >/dev/null 2>&1 &
}

# Generates the key that signs this boot's stage reports, and registers it. To verify it, the server fetches its digest
# from port 913, which only root can bind. No user process exists yet that could read wget's arguments.
# Fails only if a lost link is to blame. After any other failure the node boots without a key.
register_key() {
    local status=0
    rm -f /run/farm/boot.key
    [ -n "$server" ] || return 0
    boot_key=$(head -c 32 /dev/urandom | xxd -p -c 32)
    printf %s "$boot_key" | sha256sum >/run/farm/boot.digest
    nc -ll -p 913 -e cat /run/farm/boot.digest </dev/null >/dev/null 2>&1 &
    listener=$!
    if answer=$(wget -q -T 5 -O - --post-data "$boot_key" "http://$server/boot-key" 2>&1) && [ "$answer" = registered ]; then
        (umask 077 && echo "$boot_key" >/run/farm/boot.key)
    elif [ "${answer%% *}" = sealed ]; then
        sealed=yes
        nonce=${answer#sealed }
    elif has_lost_link; then
        status=1
    else
        say "stages are not signed: the server did not accept the key, or cannot reach TCP port 913 here ($answer)"
    fi
    kill "$listener" 2>/dev/null
    wait "$listener" 2>/dev/null
    return "$status"
}

# Reports an error to the consoles and the server.
report_failure() {
    say "$1"
    stage failed "$1"
}

# Tells the server which modules this node needs to reach it. Best effort: without it the next initramfs is whole.
report_modules() {
    names=$({ cut -d ' ' -f 1 /proc/modules; omitted_drivers; } | tr '\n' ,)
    wget -q -T 10 -O /dev/null "http://$server/modules?names=$names" </dev/null >/dev/null 2>&1 &
}

# Reports the last stage. If it is signed, the server rejects unsigned reports from then on.
report_root() {
    cp /etc/report-stage /run/farm/report-stage
    # A root from an older copy of minimal.yaml calls /stage without a signature, and must still be accepted.
    ! grep -qsF '/stage?' /newroot/etc/init.d/live || rm -f /run/farm/boot.key
    stage root "$how: $root_name"
    # switch_root deletes the programs that the report needs.
    [ -z "$server" ] || wait $!
}
