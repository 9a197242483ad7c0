# shellcheck disable=SC2034 # the functions of the steps use these variables
fail() {
    printf 'error: %s\n' "$*" >&2
    exit 1
}

report_change() {
    printf '%s\n' "$*"
    has_changed=yes
}

# Every step is checked before the first one changes anything.
main() {
    PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
    export LC_ALL=C
    umask 022
    mode=install
    is_forced=
    has_changed=
    for argument; do
        case $argument in
            install | check | remove) mode=$argument ;;
            --force) is_forced=yes ;;
            *) fail "unknown argument $argument: expected install, check, remove or --force" ;;
        esac
    done
    [ "$(id -u)" = 0 ] || fail "this script needs root: run it with sudo"
    if [ "$ACCOUNT_KIND" = group ]; then database=group; else database=passwd; fi
    account_id=$(getent "$database" "$ACCOUNT" | cut -d: -f3)
    if [ -z "$account_id" ] && [ "$mode" != remove ]; then
        fail "this host has no $ACCOUNT_KIND $ACCOUNT: create it, and run this script again"
    fi
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    trap 'exit 130' HUP INT TERM

    run_steps check
    [ "$mode" = check ] || run_steps "$mode"
    [ -n "$has_changed" ] || echo "All checks passed. Nothing was changed."
    [ "$mode" != install ] || echo "To remove these permissions, run this script with the argument: remove"
}

main "$@" </dev/null
