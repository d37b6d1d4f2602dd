# The WireGuard tunnel of a sealed farm.

# Opens the tunnel of a sealed farm with a new key, for which the TPM vouches if there is one. From then on $server is
# the server's address inside the tunnel. If that fails, $failure says why.
open_tunnel() {
    modprobe -q wireguard
    if ! failure=$(ip link add farm0 type wireguard 2>&1); then
        failure="the farm is sealed, and this kernel has no WireGuard ($failure)"
        [ ! -e /etc/farm/partial ] || { say "$failure; rebooting for the whole initramfs" && reboot -f; }
        return 1
    fi
    fetch "http://$server/tunnel/key" /run/farm/server.key && check_signature "http://$server/tunnel/key" || return 1
    read -r server_key </run/farm/server.key
    key=$(farm-pack tunnel farm0 "$server_key" "${server%%:*}" "$tunnel_address" 2>&1) || { failure=$key && return 1; }
    # Without a quote the server decides: it admits the node unless it has enrolled a TPM for it.
    quote=$(sh /etc/tpm-quote "$(printf %s "$nonce$key" | sha256sum | cut -c 1-64)" 2>/run/farm/tpm.log)
    case $? in 0 | 1) query= ;; *) query=tpm-failed ;; esac
    [ ! -s /run/farm/tpm.log ] || say "$(tail -n 1 /run/farm/tpm.log)"
    ! dmesg | grep -q 'Secure boot enabled' || query="secure-boot${query:+&$query}"
    url="http://$server/tunnel${query:+?$query}"
    failure=$(wget -q -T 30 -O - --post-data "$key${quote:+ $quote}" "$url" 2>&1)
    [ "$failure" = registered ] || return 1
    failure=$(ip link set farm0 up 2>&1 && ip route add "$tunnel_address" dev farm0 src "$address" 2>&1) || return 1
    say "sealed: the tunnel to $server is open${quote:+, with a quote of the TPM}"
    case $root in ram:* | stream:*) ;; *) root=$tunnel_address:${root#*:} ;; esac
    server=$tunnel_address${server#"${server%%:*}"}
    register_key
}
