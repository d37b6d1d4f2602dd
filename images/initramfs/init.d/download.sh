# Downloads files by HTTP, and verifies their signatures.

# Downloads URL $1 to file $2 with progress, limited to $3 bytes if given. Sets $digest to its SHA-256.
fetch() {
    rm -f "$2" /run/farm/digest
    (wget -q -T 30 -O - "$1" 2>/run/farm/wget.log | tee "$2" | sha256sum >/run/farm/digest) &
    job=$!
    ticks=0
    while kill -0 "$job" 2>/dev/null; do
        usleep 100000
        ticks=$((ticks + 1))
        [ $((ticks % 20)) != 0 ] || say "${1##*/}: $(size_of "$2")${3:+ of $(($3 / 1000000))} MB"
    done
    wait "$job" 2>/dev/null
    read -r digest _ </run/farm/digest
    if [ -s /run/farm/wget.log ]; then
        failure="cannot fetch $1: $(tail -n 1 /run/farm/wget.log)"
        return 1
    fi
    [ -z "$3" ] && return 0
    size=$(stat -c %s "$2")
    [ "$size" = "$3" ] || { failure="$1 ended after $size of $3 bytes" && return 1; }
}

size_of() {
    echo $(($(stat -c %s "$1" 2>/dev/null || echo 0) / 1000000))
}

# Verifies the signature of the download from URL $1, whose SHA-256 is $digest. RSA PKCS #1 v1.5 (RFC 8017 8.2.2):
# signature^65537 modulo the key must be exactly 00 01 FF.. 00, the DigestInfo of SHA-256, and the digest.
check_signature() {
    [ -e /etc/farm/image.modulus ] || return 0
    read -r modulus </etc/farm/image.modulus
    if ! wget -q -T 30 -O /run/farm/signature "$1.sig" 2>/run/farm/wget.log; then
        failure="refused: $1 is not signed ($(tail -n 1 /run/farm/wget.log))"
        return 1
    fi
    signature=$(head -c 1024 /run/farm/signature | xxd -p | tr -d '\n' | tr a-f A-F)
    fill=$(printf "%$((${#modulus} - 108))s" '' | tr ' ' F)
    wanted=1${fill}003031300D060960864801650304020105000420$(echo "$digest" | tr a-f A-F)
    found=$(echo "16o16i $signature 10001 $modulus|p" | DC_LINE_LENGTH=0 dc 2>/dev/null | tr -d '\\\n')
    [ "${#signature}" = "${#modulus}" ] && [ "$found" = "$wanted" ] && return 0
    failure="refused: the signature of $1 is wrong"
    return 1
}
