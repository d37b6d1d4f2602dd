# Runs farm-pack, which gets the boot pack or a RAM root from other nodes.

# Downloads $url to file $1 from other nodes, as far as they have it, and sets $digest.
fetch_from_peers() {
    if wget -q -T 30 -O /run/farm/pieces "$url.pieces" 2>/run/farm/pack.log &&
        farm-pack get "$url" /run/farm/pieces "$1" 2>/run/farm/pack.log; then
        report_pack_log
        digest=$(sha256sum "$1" | cut -d ' ' -f 1)
    else
        report_pack_log
        say "fetching it from the server alone"
        false
    fi
}

# Shows the messages of farm-pack, and reports where the bytes came from, or else the error.
report_pack_log() {
    while read -r line; do say "$line"; done </run/farm/pack.log
    stage initramfs "$(grep 'from peers' /run/farm/pack.log || tail -n 1 /run/farm/pack.log)"
    # The server rejects a report that a later one has overtaken.
    wait $!
}

# Ends the process that serves the root to other nodes, which keeps its file system busy.
stop_seeding() {
    for _ in 1 2 3 4 5; do
        killall -q farm-pack && usleep 200000 || return 0
    done
}

# Succeeds if NFS is the faster way: no other node is booting, and neither a tunnel nor a slow link is in between.
has_server_to_itself() {
    [ "$pack_always" = no ] && [ "$sealed" = no ] || return 1
    { read -r speed <"/sys/class/net/$nic/speed"; } 2>/dev/null || speed=
    case $speed in 10 | 100) return 1 ;; esac
    [ "$(wget -q -T 3 -O - "$url.advice" 2>/dev/null)" = skip ]
}

# Loads the files that a boot reads into the page cache. Whatever goes wrong, they can still be read by NFS.
load_boot_pack() {
    [ -n "$pack" ] && [ "$how" = mounted ] || return 0
    url=http://$public_server$pack
    if has_server_to_itself; then
        say "booting without the boot pack, since the server is idle"
        return
    fi
    if ! fetch "$url.pieces" /run/farm/pieces || ! check_signature "$url.pieces"; then
        say "no boot pack: $failure"
        return
    fi
    # farm-pack diverts the mount's connection to itself, which needs Linux 5.14, and exactly one connection.
    set -- /sys/kernel/sunrpc/xprt-switches/*/xprt-*-tcp/dstaddr
    if [ $# != 1 ] || [ ! -e "$1" ]; then
        say "no boot pack: this kernel or the mount options do not allow it"
        return
    fi
    say "fetching $url"
    { farm-pack get "$url" /run/farm/pieces | farm-pack preload /newroot "$port" "$1"; } 2>/run/farm/pack.log ||
        echo "$root_address" >"$1"
    report_pack_log
}
