# $1 is haproxy.cfg, $2 the present stats socket, and $3 the level of the new one. Each added line ends with a comment,
# by which `remove` finds it.
# shellcheck disable=SC2013 # lists are split into words on purpose
# shellcheck disable=SC2016 # a text with `$` is a program for another interpreter
# shellcheck disable=SC2154 # the variables are set by the code that runs this
SOCKET_MARK="# watchkeeper: $GRANT"
STATE_MARK="# watchkeeper: lasting drains"
RELOAD_TIMEOUT_S=20

check_haproxy() {
    prepare_haproxy "$@"
    needs_reload || return 0
    find_haproxy_unit
    test_new_config || fail "HAProxy rejects $config with these changes, so nothing was changed: correct the error above"
    command -v socat >/dev/null || command -v python3 >/dev/null || perl -MIO::Socket::UNIX -e 1 2>/dev/null ||
        fail "no program here can connect to HAProxy's socket: install socat, python3 or perl"
    risks=$(list_reload_risks)
    [ -z "$risks" ] || [ -n "$is_forced" ] || fail "a reload of HAProxy could change where requests go:
$risks
Nothing was changed. Run this script when that is resolved, or accept it with --force"
}

install_haproxy() {
    prepare_haproxy "$@"
    if [ "$level" = admin ] && grep -qF "$STATE_MARK" "$work/new.cfg"; then
        grant_state_folder
    elif [ "$level" = admin ]; then
        echo "No state file was added: $config has its own setting for one, or no section defaults."
    fi
    needs_reload || return 0
    load_new_config
    report_change "Added the socket $team_socket to $config, and reloaded $unit."
}

remove_haproxy() {
    prepare_haproxy "$@"
    needs_reload || return 0
    load_new_config
    if grep -qF "$STATE_MARK" "$work/old.cfg"; then revoke_state_folder; fi
    report_change "Removed the added lines from $config, and reloaded $unit."
}

# The owner is a number, because HAProxy does not start if it cannot look up a name.
prepare_haproxy() {
    config=$(readlink -e "$1") || fail "this host has no $1: run the script on the host that it names"
    socket=$2
    level=$3
    state_folder=${1%/*}/watchkeeper
    if [ "$ACCOUNT_KIND" = group ]; then owner="gid $account_id mode 660"; else owner="uid $account_id mode 600"; fi
    team_socket=$socket.watchkeeper-$level-$(echo "$GRANT $owner" | cksum | cut -d' ' -f1)
    cp "$config" "$work/old.cfg"
    cp "$config" "$work/new.cfg"
    if [ "$mode" = remove ]; then
        delete_lines "$SOCKET_MARK"
        grep -q 'level admin # watchkeeper: ' "$work/new.cfg" || delete_lines "$STATE_MARK"
    elif ! grep -qF "stats socket $team_socket " "$config"; then
        find_haproxy_unit
        delete_lines "$SOCKET_MARK"
        add_global_line "stats socket $team_socket $owner level $level $SOCKET_MARK"
        [ "$level" != admin ] || add_state_lines
    fi
}

delete_lines() {
    sed -i "/ $1\$/d" "$work/new.cfg"
}

# After the present sockets, because other programs use the first one.
add_global_line() {
    number=$(grep -nE '^\s*(global|stats\s+socket)(\s|$)' "$work/new.cfg" | tail -n 1 | cut -d: -f1)
    [ -n "$number" ] || fail "$config has no section global: add the line 'global' at its top"
    printf '    %s\n' "$1" >"$work/line"
    sed -i "${number}r $work/line" "$work/new.cfg"
}

# HAProxy loads only one state file, so one that is configured stays.
add_state_lines() {
    ! grep -qE '^\s*(server-state-|load-server-state-)' "$work/all.cfg" || return 0
    grep -qE '^\s*defaults(\s|$)' "$config" || return 0
    add_global_line "server-state-file $state_folder/servers.state $STATE_MARK"
    sed -i -E "/^\s*defaults(\s|\$)/a\\    load-server-state-from-file global $STATE_MARK" "$work/new.cfg"
}

needs_reload() {
    ! cmp -s "$work/old.cfg" "$work/new.cfg" || { [ "$mode" != remove ] && [ ! -S "$team_socket" ]; }
}

# Sets `unit` and `master`, the main process of the service that has loaded haproxy.cfg.
find_haproxy_unit() {
    for master in $(grep -slE '^(haproxy|hapee)' /proc/[0-9]*/comm | cut -d/ -f3); do
        unit=$(grep -soE '[^/]+\.service$' "/proc/$master/cgroup" | tail -n 1)
        [ -n "$unit" ] && [ "$(systemctl show --property MainPID --value -- "$unit")" = "$master" ] || continue
        list_loaded_files >"$work/files"
        if grep -qxF "$config" "$work/files"; then
            xargs -d '\n' cat <"$work/files" >"$work/all.cfg"
            return
        fi
    done
    fail "no running systemd service has loaded $config: start HAProxy, or delete its step from this script"
}

list_loaded_files() {
    tr '\0' '\n' <"/proc/$master/cmdline" | sed -n '/^-f$/ { n; p; }' | while read -r path; do
        for file in "$path" "$path"/*.cfg; do
            [ ! -f "$file" ] || readlink -e "$file"
        done
    done
}

# With the program, the files, the directory and the variables of the running service. A new state file does not exist
# yet, which is an error with `zero-warning`, so an empty one takes its place.
test_new_config() (
    echo 1 >"$work/servers.state"
    cp "$work/new.cfg" "$work/tested.cfg"
    [ -d "$state_folder" ] ||
        sed -i "s|server-state-file .* $STATE_MARK\$|server-state-file $work/servers.state|" "$work/tested.cfg"
    set -- "$(readlink "/proc/$master/exe" | sed 's/ (deleted)$//')" -c -W
    while read -r file; do
        [ "$file" != "$config" ] || file=$work/tested.cfg
        set -- "$@" -f "$file"
    done <"$work/files"
    tr '\0' '\n' <"/proc/$master/environ" | grep -E '^[A-Z_][A-Z_0-9]*=' | grep -v ^HAPROXY_MWORKER >"$work/variables"
    while read -r variable; do export "${variable?}"; done <"$work/variables"
    cd "/proc/$master/cwd" && "$@" >"$work/test" 2>&1 && exit
    cat "$work/test" >&2
    exit 1
)

# Sends the command $2 to the socket $1; prints nothing if that fails.
ask_haproxy() {
    if command -v socat >/dev/null; then
        echo "$2" | timeout 5 socat -t 5 - "UNIX-CONNECT:$1"
    elif command -v python3 >/dev/null; then
        timeout 5 python3 -I -c 'import socket, sys
stream = socket.socket(socket.AF_UNIX)
stream.connect(sys.argv[1])
stream.sendall(sys.argv[2].encode() + b"\n")
sys.stdout.buffer.write(stream.makefile("rb").read())' "$@"
    else
        timeout 5 perl -MIO::Socket::UNIX -e '$s = IO::Socket::UNIX->new(shift); print $s "@ARGV\n"; print <$s>' "$@"
    fi 2>/dev/null || true
}

read_info() {
    ask_haproxy "$1" "show info" | sed -n "s/^$2: //p"
}

# A reload forgets what was changed through the socket, and loads what others have changed in the files.
list_reload_risks() {
    uptime_s=$(read_info "$socket" Uptime_sec)
    if [ -z "$uptime_s" ]; then
        echo "  $socket does not answer, so the states of the servers are unknown"
        return
    fi
    loaded_at_s=$(($(date +%s) - uptime_s + 1)) # the uptime is rounded
    while read -r file; do
        [ "$(stat -c %Y "$file")" -le "$loaded_at_s" ] || echo "  $file was edited after HAProxy loaded it"
    done <"$work/files"
    ask_haproxy "$socket" "show servers state" >"$work/states"
    awk '
        function has_flag(flag) { return int($7 / flag) % 2 }
        function report(text) { print "  " $2 "/" $4 " " text }
        NR == FNR {
            gsub(/["\r]/, "")
            if ($1 == "backend" || $1 == "listen") backend = $2
            if ($1 == "server") is_configured[backend, $2] = 1
            if ($1 == "server-template") has_template[backend] = 1
            next
        }
        NF < 9 || $1 == "#" { next }
        has_flag(8) { report("is drained") }
        has_flag(1) && !has_flag(4) { report("is in maintenance") }
        has_flag(4) && !has_flag(1) { report("is enabled, but disabled in the configuration") }
        $6 == 0 && $7 == 0 { report("is down, and would get requests until its first check") }
        $8 != $9 { report("has another weight than in the configuration") }
        !is_configured[$2, $4] && !has_template[$2] { report("is not in the configuration") }
    ' "$work/all.cfg" "$work/states"
}

# `systemctl reload` can succeed although HAProxy keeps its old process, so a new one must answer.
load_new_config() {
    find_haproxy_unit
    old_worker=$(read_info "$socket" Pid)
    touch -r "$config" "$work/old.cfg"
    replace_config "$work/new.cfg"
    if systemctl reload -- "$unit" && wait_for_new_worker; then
        delete_unused_sockets "$work/old.cfg"
        return
    fi
    replace_config "$work/old.cfg"
    delete_unused_sockets "$work/new.cfg"
    if grep -qF "$STATE_MARK" "$work/new.cfg"; then revoke_state_folder; fi
    fail "HAProxy did not load the new configuration, so $config was restored: see journalctl -u $unit"
}

replace_config() {
    copy=$(create_copy)
    cat "$1" >"$copy"
    replace_text "$copy" "$config" "$copy-spare" || fail "cannot write $config: correct the error above"
    touch -r "$1" "$config"
}

wait_for_new_worker() {
    if [ "$mode" = remove ]; then asked=$socket; else asked=$team_socket; fi
    [ "$mode" != remove ] || [ -n "$old_worker" ] || return 0 # no socket is left to ask
    deadline_s=$(($(date +%s) + RELOAD_TIMEOUT_S))
    until worker=$(read_info "$asked" Pid) && [ -n "$worker" ] && [ "$worker" != "$old_worker" ]; do
        [ "$(date +%s)" -lt "$deadline_s" ] || return 1
        sleep 0.2
    done
}

# Those that the file $1 has, but haproxy.cfg has not.
delete_unused_sockets() {
    for path in $(grep " $SOCKET_MARK\$" "$1" | awk '{ print $3 }'); do
        grep -qF "stats socket $path " "$config" || rm -f "$path"
    done
}

owns_state_folder() {
    if [ "$ACCOUNT_KIND" = group ]; then format=%g; else format=%u; fi
    [ "$(stat -c "$format" "$state_folder")" = "$account_id" ]
}

# The first account owns the folder; further ones get an entry in its access control list.
grant_state_folder() {
    if [ ! -d "$state_folder" ]; then
        install -d -m 2775 -g 0 "$state_folder"
        printf '1\n# Written by Watchkeeper\n' >"$state_folder/servers.state"
    fi
    if owns_state_folder || getfacl -n "$state_folder" 2>/dev/null | grep -q "^$ACCOUNT_KIND:$account_id:rwx"; then
        return
    elif [ "$(stat -c %u:%g "$state_folder")" = 0:0 ]; then
        set_state_folder_owner "$account_id"
    elif ! setfacl -m "$ACCOUNT_KIND:$account_id:rwx" "$state_folder" 2>/dev/null; then
        echo "warning: $ACCOUNT cannot save drains in $state_folder: install setfacl, and run this script again" >&2
        return
    fi
    report_change "Allowed $ACCOUNT to save drains in $state_folder."
}

set_state_folder_owner() {
    if [ "$ACCOUNT_KIND" = group ]; then chgrp "$1" "$state_folder"; else chown "$1" "$state_folder"; fi
}

revoke_state_folder() {
    if ! grep -qF "$STATE_MARK" "$config"; then
        rm -rf "$state_folder"
    elif ! grep -qF " $owner level admin # watchkeeper: " "$config"; then
        if owns_state_folder; then set_state_folder_owner 0; fi
        setfacl -x "$ACCOUNT_KIND:$account_id" "$state_folder" 2>/dev/null || true
    fi
}
