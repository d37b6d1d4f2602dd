# The trial of a new image version: starts /etc/trial-watch, and tells it what happens.

# Starts the process that resets the PC if this boot of a new version fails.
start_trial() {
    mkdir /run/farm/trial
    failure=$(unshare -m sh /etc/trial-start "${trial%,*}" "${trial##*,}" 2>&1) && return
    say "this boot is not watched: $failure"
    rmdir /run/farm/trial
}

# Writes $2 to the file $1, which that process reads.
tell_trial() {
    [ ! -d /run/farm/trial ] || echo "$2" >"/run/farm/trial/$1"
}

# Fails for the reason $1. The fault is the version's and not the server's, so it also fails a trial.
version_failure() {
    failure=$1
    tell_trial failure "$1"
    return 1
}

# Loads the root's drivers for the watchdogs of Intel's and AMD's chipsets and of virtual machines, unless they are
# blacklisted. softdog is a timer in the kernel, for a PC whose firmware has disabled the chipset's watchdog.
load_watchdog_drivers() {
    # Without the path, busybox would run its own modprobe, which cannot unpack zstd.
    unshare -m sh -c '
        mount --bind /proc /newroot/proc && mount --bind /sys /newroot/sys || exit
        chroot /newroot /sbin/modprobe -a -b -q lpc_ich i2c_i801 iTCO_wdt sp5100_tco wdat_wdt i6300esb
        chroot /newroot /sbin/modprobe -q softdog' </dev/null >/dev/null 2>&1
}

# Starts a process that feeds the watchdog $1, with a timeout of $2 seconds. Fails, and leaves the watchdog
# off, unless it can wait that long and can be stopped again. SIGTERM makes the process stop it.
feed_watchdog() {
    local feeder
    [ "$(cat "$1/nowayout" 2>/dev/null)" = 0 ] || return 1
    # Descriptors 3 to 9 are init's consoles.
    watchdog -F -t 5 -T "$2" "/dev/${1##*/}" </dev/null >/dev/null 2>&1 3>&- 4>&- 5>&- 6>&- 7>&- 8>&- 9>&- &
    feeder=$!
    for _ in 1 2 3 4 5 6 7 8 9 10; do
        usleep 200000
        [ "$(cat "$1/state")" = active ] && [ "$(cat "$1/timeout")" -ge "$2" ] || continue
        # The OOM killer's SIGKILL would leave the watchdog running.
        echo -1000 >"/proc/$feeder/oom_score_adj" && touch "/run/farm/trial/feeder-$feeder" && return 0
    done 2>/dev/null
    kill "$feeder" 2>/dev/null
    return 1
}

# Makes a PC that freezes reset itself. Like one that panics, it must first be silent for the trial's SECONDS, or the
# server would not count the failure. The extra time covers the feeder's pause.
start_watchdogs() {
    local path count=0
    load_watchdog_drivers
    for path in /sys/class/watchdog/watchdog*; do
        ! feed_watchdog "$path" $((${trial##*,} + 10)) || count=$((count + 1))
    done
    say "watchdogs that reset this PC if it freezes in its trial: $count"
}

# Tells the server that the root's init starts. The kernel may panic before trial-watch would report again.
report_trial_root() {
    [ -d /run/farm/trial ] || return 0
    start_watchdogs
    tell_trial root ''
    read -r boot_id </proc/sys/kernel/random/boot_id
    sh /etc/report-stage "$server" "$mac" trial-root "${trial%,*} ${boot_id%%-*}" trial </dev/null >/dev/null 2>&1
}

# In a trial, starts systemd once with --version. As PID 1, a systemd that lacks a library would cause a panic, of which
# the server learns neither at once nor why. The trial's process then resets the PC.
check_systemd() {
    [ -d /run/farm/trial ] || return 0
    case $(readlink /newroot/sbin/init) in */systemd) ;; *) return 0 ;; esac
    output=$(chroot /newroot /sbin/init --version 2>&1 </dev/null) && return 0
    case $output in *'error while loading shared libraries'* | *'symbol lookup error'* | *"' not found (required by"*) ;; *) return 0 ;; esac
    version_failure "$output"
    report_failure "cannot boot: $failure"
    while [ -d /run/farm/trial ]; do pause 30; done
}
