# Prints the size in KiB, which data_directory.sh has written to a file that every user can read.
# shellcheck disable=SC2154 # the variables are set by the code that runs this
cd -- "$path" 2>/dev/null || { echo no access; exit; }
for folder in "$old" "$old.deleting"; do
    [ -d "$folder" ] || continue
    { head -c 20 "$old.kib" || { [ -r "$folder" ] && du -skx "$folder" | cut -f1; }; } 2>/dev/null ||
        echo unknown
    exit
done
echo none
