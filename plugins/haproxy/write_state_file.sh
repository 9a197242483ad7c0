# Replaces the file with the input, atomically. Arguments: path, OWNER_MARK, the number of bytes.
# Root may run this in a folder where others can put links. So the copy gets its mode and its text from the one call
# that creates it, and `mv -T` replaces a link instead of following it.
# A file with Watchkeeper's own name is created if it is missing.
# shellcheck disable=SC2015 # the last command is meant for a failure of either of the others
if [ "${1%/watchkeeper/servers.state}" != "$1" ] && [ ! -e "$1" ] && [ ! -L "$1" ]; then
    [ -d "${1%/*}" ] || mkdir -m 755 -- "${1%/*}"
else
    [ ! -L "$1" ] && grep -qsxF -- "$2" "$1" || { echo "it is not a file of Watchkeeper" >&2; exit 1; }
fi
new=$(mktemp -u "$1.XXXXXXXXXX")
trap 'rm -f -- "$new"' EXIT
umask 022
set -C
cat >"$new"
[ "$(stat -c %s -- "$new")" = "$3" ] || { echo "its new text is incomplete" >&2; exit 1; }
sync "$new"
mv -fT -- "$new" "$1"
