# Prints the state of the flag $1, and on a second line whether this user could change it without sudo.
folder=${1%/*}/
if ! [ -d "$folder" ] || ! [ -x "$folder" ]; then
    echo "the folder $folder is missing, or closed to this user" >&2
    exit 1
fi
for file in "$1" "$1.maint"; do
    if [ -L "$file" ] || { [ -e "$file" ] && ! [ -f "$file" ]; }; then
        echo "$file is not a regular file: remove it" >&2
        exit 1
    fi
done
if ! [ -f "$1" ]; then echo ready; elif [ -f "$1.maint" ]; then echo maint; else echo drain; fi
if [ -w "$folder" ]; then echo writable; else echo closed; fi
