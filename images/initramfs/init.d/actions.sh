# The actions of `farm boot`: a shell, or the reinstall script.

# Runs the boot action set by `farm boot`.
run_boot_action() {
    case $action in
        shell)
            load_all_drivers
            stage initramfs "waits at its console for a shell"
            await_shell
            ;;
        reinstall) reinstall ;;
    esac
}

await_shell() {
    say "boot action shell: press Enter on any console for a shell"
    while ! await_enter 60; do
        say "press Enter for a shell"
    done
    shell
}

# Downloads and runs the reinstall script. A failure may leave a partial system, so nothing boots until it succeeds.
reinstall() {
    load_all_drivers
    delay=2
    while :; do
        url=http://$server${script:-/boot/$hostname/reinstall}
        say "fetching $url"
        if fetch "$url" /run/farm/reinstall && check_signature "$url"; then
            chmod 0700 /run/farm/reinstall
            stage initramfs "reinstalling"
            FARM_SERVER=$server FARM_MAC=$mac FARM_ADDRESS=$address FARM_INTERFACE=$nic FARM_HOSTNAME=$hostname /run/farm/reinstall </dev/null
            status=$?
            if [ "$status" = 0 ]; then
                stage initramfs "reinstalled"
                say "reinstalled, continuing to boot"
                return
            fi
            failure="the reinstall program exited with status $status"
        fi
        report_failure "cannot reinstall: $failure"
        back_off
        join_network
    done
}
