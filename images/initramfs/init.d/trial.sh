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

# Tells the server that the root's init starts. The kernel may panic before that process would report again.
report_trial_root() {
    [ -d /run/farm/trial ] || return 0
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
