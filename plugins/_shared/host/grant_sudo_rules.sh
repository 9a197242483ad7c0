# The rules have a file of their own. They are read from the standard input.
# shellcheck disable=SC2154 # the variables are set by the code that runs this

check_sudo_rules() {
    rules_file=/etc/sudoers.d/watchkeeper-$GRANT-$HOST_NAME # a machine with two names gets two scripts
    cat >"$work/rules"
    [ "$mode" != remove ] && has_sudo_rules || return 0
    grep -qsE '^[@#]includedir[[:space:]]+/etc/sudoers\.d/?[[:space:]]*$' /etc/sudoers /usr/etc/sudoers ||
        fail "sudo does not read /etc/sudoers.d: add the line '#includedir /etc/sudoers.d' with visudo"
    visudo -c -f "$work/rules" >/dev/null ||
        fail "visudo rejects the rules, so nothing was changed: correct them in this script"
}

has_sudo_rules() {
    grep -q '^[^#]' "$work/rules"
}

install_sudo_rules() {
    if ! has_sudo_rules; then
        remove_sudo_rules
    elif ! cmp -s "$work/rules" "$rules_file"; then
        mkdir -p "${rules_file%/*}"
        copy=$(create_copy)
        install -m 440 "$work/rules" "$copy"
        move_file "$copy" "$rules_file"
        restorecon "$rules_file" 2>/dev/null || true
        report_change "Installed $rules_file."
    fi
}

remove_sudo_rules() {
    [ -e "$rules_file" ] || return 0
    rm -f "$rules_file"
    report_change "Removed $rules_file."
}
