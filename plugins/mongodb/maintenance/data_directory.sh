# Reads, moves and deletes the files of a mongod. Each change can be repeated after an interruption.
# Variables: task, path, old, and for some tasks pid, hostname, identity, moved_at. Exit status 3: refused, nothing has changed.
set -eu
export LC_ALL=C
trap '' HUP PIPE
moving=$old.moving
deleting=$old.deleting

refuse() { echo "$*" >&2; exit 3; }
exists() { [ -e "$1" ] || [ -L "$1" ]; }

# Key files, logs, lost+found and the files of rollbacks are not data, and stay where they are.
is_data() {
    case $1 in
    WiredTiger* | *.wt | storage.bson | journal | diagnostic.data | _tmp | _repair_*) return 0 ;;
    lost+found | rollback) return 1 ;;
    esac
    [ -d "$1" ] && [ -n "$(find -L "./$1" -maxdepth 2 -name '*.wt' -print -quit 2>/dev/null)" ]
}

check_mounts() {
    mounts=$(cut -d' ' -f5 /proc/self/mountinfo)
    for mount in $mounts; do
        case $mount in "$here"/*) refuse "$mount is a mount point inside the data directory" ;; esac
    done
}

check_layout() {
    check_mounts
    [ -w . ] || refuse "$here is not writable"
    for entry in *; do
        is_data "$entry" || continue
        [ ! -L "$entry" ] || refuse "$here/$entry is a symbolic link"
        [ -d "$entry" ] || continue
        # MongoDB 8.3 keeps a temporary database of its own in _tmp/spilldb.
        [ "$entry" != _tmp ] || continue
        found=$(find "./$entry" \( -type l -o -name WiredTiger.wt \) -print -quit 2>/dev/null) || true
        [ -z "$found" ] || refuse "$here/${found#./} is a symbolic link, or belongs to another database"
    done
}

# The lock file is never moved: while this script holds its lock, no mongod can start on these files.
lock() {
    exec 9<mongod.lock
    flock -n 9 || refuse "a running mongod uses $here"
}

# The names of this host, and of the container whose mongod has the lock file open.
list_hostnames() {
    uname -n
    for comm in $(grep -slx mongod /proc/[0-9]*/comm); do
        for file in "${comm%/comm}"/fd/*; do
            [ ! "$file" -ef mongod.lock ] || cat "${comm%/comm}/root/etc/hostname"
        done
    done 2>/dev/null
}

# In containers, all members have the same PID.
# A copy of the directory has the same PID in its lock file, but no lock.
identify() {
    [ -f WiredTiger.wt ] || refuse "$here has no files of WiredTiger"
    status=0
    [ "$(cat mongod.lock)" != "$pid" ] || flock -n -E 9 mongod.lock true || status=$?
    [ "$status" = 9 ] || refuse "the member's mongod (PID $pid) does not use $here: check ssh and data_path of its node"
    list_hostnames | grep -qixF -- "$hostname" || refuse "the member runs on $hostname, not here: check ssh of its node"
    check_layout
}

report() {
    state=NONE kib=0 changed_at=0
    for pair in "MOVED:$old" "PARTLY_DELETED:$deleting" "PARTLY_MOVED:$moving"; do
        [ -d "${pair#*:}" ] || continue
        state=${pair%%:*} kib=$(du -skx "${pair#*:}" | cut -f1) changed_at=$(stat -c %Y "${pair#*:}")
    done
    echo "$here $actual $state $kib $changed_at $(stat -f -c '%a %S' .)"
}

check_no_duplicates() {
    for entry in "$moving"/*; do
        ! exists "${entry##*/}" || refuse "${entry##*/} is in both $here and $here/$moving: sort the files out by hand"
    done
}

move_aside() {
    [ ! -d "$old" ] || return 0
    [ ! -d "$deleting" ] || refuse "$here/$deleting is not completely deleted"
    lock
    check_layout
    check_no_duplicates
    [ -d "$moving" ] || mkdir -m 700 "$moving"
    chown "$(stat -c %u .)" "$moving"
    for entry in *; do
        if is_data "$entry"; then printf './%s\0' "$entry"; fi
    done | xargs -0 -r mv -t "$moving"
    # After a crash it still has a PID, and mongod would try to recover files that are gone.
    [ ! -s mongod.lock ] || { cp -p mongod.lock "$moving/.lock"; : >mongod.lock; }
    mv -T "$moving" "$old"
    sync "$old" .
}

move_back() {
    [ -d "$old" ] || [ -d "$moving" ] || return 0
    lock
    check_mounts
    if [ -d "$old" ]; then
        for entry in *; do
            ! is_data "$entry" || refuse "$here already has new data, which is not overwritten"
        done
        mv -T "$old" "$moving"
    fi
    check_no_duplicates
    [ ! -f "$moving/.lock" ] || { cat "$moving/.lock" >mongod.lock; rm "$moving/.lock"; }
    find "$moving" -mindepth 1 -maxdepth 1 -exec mv -t . {} +
    rmdir "$moving"
    sync .
}

# The rename makes sure that partly deleted data is never moved back.
delete() {
    check_mounts
    [ -f WiredTiger.wt ] || refuse "$here has no new data yet"
    if [ -d "$old" ]; then
        [ "$(stat -c %Y "$old")" = "$moved_at" ] || refuse "$here/$old has changed since the plan was made"
        [ ! -f "$old/mongod.lock" ] || flock -n "$old/mongod.lock" true || refuse "a running mongod uses $here/$old"
        mv -T "$old" "$deleting"
    fi
    rm -rf --one-file-system "./$deleting"
}

for program in flock find xargs; do
    command -v "$program" >/dev/null || refuse "$program is not installed"
done
cd -P -- "$path" 2>/dev/null || refuse "cannot open the directory $path"
here=$(pwd -P)
case $here in / | *[!A-Za-z0-9_./+@=,:-]*) refuse "the path $here is the root, or has special characters" ;; esac
[ -f mongod.lock ] || refuse "$here is not a data directory: it has no mongod.lock"
for entry in mongod.lock "$old" "$moving" "$deleting" "$old/.lock" "$moving/.lock"; do
    [ ! -L "$entry" ] || refuse "$here/$entry is a symbolic link"
done
# Without the device number, which can change with a reboot.
machine=$(cat /etc/machine-id 2>/dev/null | cksum)
actual=$(uname -n)/${machine%% *}/$(stat -c %i .)/$(stat -c %i mongod.lock)

case $task in
identify) identify; report ;;
report) report ;;
move_aside | move_back | delete)
    [ "$here $actual" = "$path $identity" ] || refuse "$path is on another host or file system than in the plan"
    $task
    ;;
esac
