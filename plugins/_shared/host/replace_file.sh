# Functions that give a file the text of a complete copy, so that it has one whole text at every moment.
#
# 1. A copy with the attributes of the file is renamed. That also survives a power failure.
# 2. A hard link or a mount would keep the old file, and a rename cannot leave its file system. In these cases, the file
#    itself is written, with one system call of a process that neither a lost connection nor a kill of the script ends.
#
# The copy is in a folder that no other user can open. Paths are absolute. `sudo` is unset, or the words `sudo -n`.
# shellcheck disable=SC2086 # `sudo` is empty or has two words

# Arguments: the format, the file.
inspect_file() { stat -L -c "$1" -- "$2" 2>/dev/null || ${sudo-} stat -L -c "$1" -- "$2"; }

escape_like_mountinfo() { printf %s "$1" | sed 's/\\/\\134/g; s/ /\\040/g; s/\t/\\011/g'; }

# Prints the ID of the mount that has this path.
find_mount() {
    wanted=$(escape_like_mountinfo "$1")/ awk '
        { point = $5; sub(/\/?$/, "/", point) }
        index(ENVIRON["wanted"], point) == 1 && length(point) >= longest { longest = length(point); id = $1 }
        END { print id }' /proc/self/mountinfo
}

# Arguments: the copy, and a file or folder. Between two mounts or subvolumes, mv would delete the file and then copy.
is_on_same_mount() {
    [ "$(find_mount "$(readlink -f -- "${1%/*}/")")" = "$(find_mount "$2")" ] &&
        [ "$(stat -L -c %d -- "${1%/*}/")" = "$(inspect_file %d "$2")" ]
}

# Any mount of a file with this name counts, and so do processes whose mounts this user cannot see.
needs_identity() {
    [ "$(inspect_file %h "$1")" != 1 ] || [ ! -r /proc/1/mountinfo ] ||
        printf '%s\0' /proc/[0-9]*/mountinfo | xargs -0 cat 2>/dev/null | grep -qF "/$(escape_like_mountinfo "${1##*/}") "
}

# Arguments: the copy, the file.
can_rename() { is_on_same_mount "$1" "$2" && ! needs_identity "$2"; }

# Arguments: the copy, the file, and a spare path beside the copy. Only root can give a copy every owner.
rename_with_attributes() {
    ${sudo-} cp -a -T --remove-destination -- "$2" "$3" &&
        ${sudo-} dd "if=$1" "of=$3" oflag=nofollow conv=fsync status=none &&
        { [ -n "${sudo-}" ] || [ "$(stat -c %u:%g:%a -- "$2")" = "$(stat -c %u:%g:%a -- "$3")" ]; } &&
        ${sudo-} mv -f -T -- "$3" "$2" || return 1
    sync -- "${2%/*}/" 2>/dev/null || true
}

# Arguments: their number, the path.
write_blank_lines() { head -c "$1" /dev/zero | tr '\0' '\n' | ${sudo-} dd "of=$2" conv=fsync status=none; }

append_file() { ${sudo-} dd "if=$1" "of=$2" oflag=append,nofollow conv=notrunc,nocreat status=none; }

# Arguments: the size, the file, a spare path. A sudo rule can name that path, but not every size.
shorten_file() { write_blank_lines "$1" "$3" && ${sudo-} truncate "--reference=$3" -- "$2"; }

write_in_one_call() {
    ${sudo-} setsid -w dd "if=$1" "of=$2" bs=16M iflag=fullblock oflag=nofollow conv=notrunc,nocreat,fsync status=none
}

# Arguments: the copy, the file, a spare path. Blank lines first make both equally long, so the write needs no space.
# Status 1: the file is as before. 2: it may have changed.
write_in_place() {
    ${sudo-} rm -f -- "$3" && old_bytes=$(inspect_file %s "$2") && new_bytes=$(inspect_file %s "$1") || return 1
    if [ "$new_bytes" -gt "$old_bytes" ]; then
        write_blank_lines $((new_bytes - old_bytes)) "$3" || return 1
        if ! append_file "$3" "$2"; then
            ${sudo-} rm -f -- "$1" "$3" # the disk is probably full
            [ "$(inspect_file %s "$2")" = "$old_bytes" ] || shorten_file "$old_bytes" "$2" "$3" || return 2
            return 1
        fi
    elif [ "$new_bytes" -lt "$old_bytes" ]; then
        write_blank_lines $((old_bytes - new_bytes)) "$3" && append_file "$3" "$1" || return 1
    fi
    write_in_one_call "$1" "$2" || write_in_one_call "$1" "$2" || return 2 # again if dd itself was killed
    [ "$new_bytes" -ge "$old_bytes" ] || shorten_file "$new_bytes" "$2" "$3" || return 2
}

# Gives an existing file the text of a copy, and deletes the copy. The file keeps its attributes.
# Arguments: the copy, the file (not a symbolic link), a spare path beside the copy. The status is that of write_in_place.
replace_text() (
    trap '' HUP INT PIPE TERM
    status=0
    { can_rename "$1" "$2" && rename_with_attributes "$@" 2>/dev/null; } || write_in_place "$@" || status=$?
    ${sudo-} rm -f -- "$1" "$3" || true
    exit "$status"
)

# As root: puts a copy with its owner and mode at a path, which need not exist. Arguments: the copy, the path.
# Another user may own the folder and put links there, so only a file in a folder of root is written in place.
move_file() (
    trap '' HUP INT PIPE TERM
    folder=$(readlink -e -- "${2%/*}/") || exit
    file=${folder%/}/${2##*/}
    beside=$folder/.${2##*/}.watchkeeper-new
    trap 'rm -f -- "$1" "$1-spare" "$beside"' EXIT
    is_own_folder=$(find "$folder" -maxdepth 0 -uid "$(id -u)")
    if [ -f "$file" ] && [ ! -L "$file" ] && [ ! -L "$1" ] && [ -n "$is_own_folder" ] && ! can_rename "$1" "$file"; then
        chown "--reference=$1" -- "$file" && chmod "--reference=$1" -- "$file" && write_in_place "$1" "$file" "$1-spare"
        exit
    fi
    [ -e "$file" ] || is_new=yes
    copy=$1
    if ! is_on_same_mount "$1" "$folder"; then
        cp -a -T --remove-destination -- "$1" "$beside" || exit
        copy=$beside
    fi
    { [ -L "$copy" ] || sync -- "$copy"; } && mv -f -T -- "$copy" "$file" && sync -- "$folder" || exit
    [ -z "${is_new-}" ] || restorecon -- "$file" 2>/dev/null || true # it has the SELinux label of the copy's folder
)

# As root: creates an empty file for a copy, and prints its path.
create_copy() {
    [ -d /var/backups/watchkeeper ] || install -d -m 700 /var/backups/watchkeeper || return
    mktemp -p /var/backups/watchkeeper
}
