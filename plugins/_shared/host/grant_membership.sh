# $1 is a group of this host. Each added user is recorded as an empty file GROUP/USER/GRANT, so that `remove` keeps
# the memberships that existed before, and those that another of these scripts needs.
# shellcheck disable=SC2015 # the last command is meant for a failure of either of the others
# shellcheck disable=SC2154 # the variables are set by the code that runs this
MEMBERSHIPS=/var/lib/watchkeeper-memberships

check_membership() {
    [ "$mode" = remove ] || getent group "$1" >/dev/null ||
        fail "this host has no group $1: create it, or delete its step from this script"
}

list_users() {
    if [ "$ACCOUNT_KIND" = user ]; then
        printf '%s\n' "$ACCOUNT"
    else
        getent group "$ACCOUNT" | cut -d: -f4 | tr , '\n'
        getent passwd | awk -F: -v id="$account_id" '$4 == id { print $1 }'
    fi
}

is_member() {
    id -nGz -- "$2" 2>/dev/null | grep -qzxF -- "$1"
}

install_membership() {
    list_users >"$work/users"
    while read -r user; do
        getent passwd "$user" >/dev/null || continue
        if ! is_member "$1" "$user"; then
            mkdir -p "$MEMBERSHIPS/$1/$user"
            gpasswd --add "$user" "$1" >/dev/null
            report_change "Added $user to the group $1."
        fi
        [ ! -d "$MEMBERSHIPS/$1/$user" ] || : >>"$MEMBERSHIPS/$1/$user/$GRANT"
    done <"$work/users"
    remove_unlisted_users "$1" "$work/users"
}

remove_membership() {
    remove_unlisted_users "$1" /dev/null
    rmdir "$MEMBERSHIPS/$1" "$MEMBERSHIPS" 2>/dev/null || true
}

remove_unlisted_users() {
    for folder in "$MEMBERSHIPS/$1"/*; do
        user=${folder##*/}
        [ -e "$folder/$GRANT" ] && ! grep -qxF -- "$user" "$2" || continue
        rm "$folder/$GRANT"
        if rmdir "$folder" 2>/dev/null && is_member "$1" "$user"; then
            gpasswd --delete "$user" "$1" >/dev/null
            report_change "Removed $user from the group $1."
        fi
    done
}
