# Messages on the consoles, pauses between attempts, and the shell that a user may ask for.

# Keeps every console open, so that input on one is not lost while another is being read.
open_consoles() {
    consoles=
    fd=3
    for console in $(cat /sys/class/tty/console/active 2>/dev/null); do
        [ -c "/dev/$console" ] && [ "$fd" -le 9 ] || continue
        eval "exec $fd<>/dev/$console" && consoles="$consoles $fd:$console" && fd=$((fd + 1))
    done
}

# Prints to every console: the user may not be watching the last one on the command line.
say() {
    read -r uptime _ </proc/uptime
    for console in $consoles; do
        output=/dev/${console#*:}
        [ "$output" != "$quiet_screen" ] || output=/run/farm/hidden-messages
        printf '[%9s] farm: %s\r\n' "$uptime" "$*" >>"$output" 2>/dev/null
    done
}

# Keeps the messages from the screen, which then shows the progress. A serial console still gets them.
hide_messages() {
    case $consoles in *:tty0*) ;; *) return ;; esac
    quiet_screen=/dev/tty0
    : >/run/farm/hidden-messages
}

# Ends that, and shows the messages so far.
show_messages() {
    [ -n "$quiet_screen" ] || return 0
    { printf '\033c' && cat /run/farm/hidden-messages; } >>"$quiet_screen"
    rm /run/farm/hidden-messages
    quiet_screen=
}

# Draws the PC's name, and a bar with $1 of 40 cells filled: console_codes(4). The root may go on from the cursor.
show_progress() {
    [ -n "$quiet_screen" ] || return 0
    size=$(stty -F "$quiet_screen" size 2>/dev/null) || size='25 80'
    row=$((${size% *} / 2))
    column=$((${size#* } / 2 - 19))
    {
        printf '\033[?25l\033[2J\033[%d;%dH\033[1m%s\033[m' $((row - 1)) $((column + 20 - ${#hostname} / 2)) "$hostname"
        printf '\033[%d;%dH\033[47m%40s\033[%dG\033[44m%*s\033[m' $((row + 1)) "$column" '' "$column" "$1" ''
    } >>"$quiet_screen"
}

# Waits $1 seconds for Enter on any console, and sets $chosen to that console.
await_enter() {
    show_messages
    read -r end _ </proc/uptime
    end=$((${end%.*} + $1))
    while :; do
        read -r before _ </proc/uptime
        [ "${before%.*}" -lt "$end" ] || return 1
        for console in $consoles; do
            chosen=${console#*:}
            eval "read -r -t 1 line <&${console%%:*}" && return 0
        done
        # read returns immediately on an unreadable console; avoid a busy loop.
        read -r after _ </proc/uptime
        [ "${after%.*}" != "${before%.*}" ] || sleep 1
    done
}

shell() {
    tell_trial stop ''
    say "a shell on $chosen; type exit to continue booting"
    # A session leader acquires the terminal as its controlling terminal, so Ctrl-C works.
    setsid sh -c "exec sh <>/dev/$chosen >&0 2>&0"
    # When a session ends, Linux hangs up every descriptor of its terminal.
    open_consoles
}

# Waits $1 seconds, or until the user requests a shell, if that is permitted.
pause() {
    show_messages
    if [ "$console_login" != yes ]; then
        say "trying again in $1 s"
        sleep "$1"
        return
    fi
    say "trying again in $1 s; press Enter for a shell"
    ! await_enter "$1" || shell
}

# Doubles $delay up to half a minute.
back_off() {
    pause "$delay"
    delay=$((delay * 2))
    [ "$delay" -le 30 ] || delay=30
}
