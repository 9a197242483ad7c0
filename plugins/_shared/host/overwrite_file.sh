# Gives a file the text of a complete copy. It stays the same file, so its mounts, links and attributes stay too.
# Blank lines first make both equally long. The text then changes in one system call that needs no further space,
# and before and after each step the file has one whole text.
# Exit status 1: the file is as before. 2: it may have changed.
# shellcheck disable=SC2086 # `sudo` is empty or has two words
sudo=$1 path=$2 target=$3 new=$4 filler=$5 backup=$6 mode=$7
trap '' HUP INT PIPE TERM
measure() { stat -L -c %s -- "$1" 2>/dev/null || $sudo stat -L -c %s -- "$1"; }
fill() { head -c "$1" /dev/zero | tr '\0' '\n' | $sudo dd "of=$filler" conv=fsync status=none; }
extend() { $sudo dd "if=$filler" "of=$1" oflag=append,nofollow conv=notrunc,nocreat status=none; }
finish() { $sudo rm -f -- "$new" "$filler"; exit "$1"; }

old_bytes=$(measure "$path") || finish 1
new_bytes=$(measure "$new") || finish 1
if [ "$new_bytes" -gt "$old_bytes" ]; then
    fill $((new_bytes - old_bytes)) || finish 1
    if ! extend "$target"; then
        [ "$(measure "$path")" != "$old_bytes" ] || finish 1
        [ "$mode" = replace ] && $sudo truncate "--reference=$backup" -- "$target" && finish 1
        finish 2
    fi
elif [ "$new_bytes" -lt "$old_bytes" ]; then
    { fill $((old_bytes - new_bytes)) && extend "$new" && fill "$new_bytes"; } || finish 1
fi
$sudo dd "if=$new" "of=$target" bs=16M iflag=fullblock oflag=nofollow conv=notrunc,nocreat,fsync status=none || finish 2
if [ "$new_bytes" -lt "$old_bytes" ]; then
    $sudo truncate "--reference=$filler" -- "$target" || finish 2
fi
finish 0
