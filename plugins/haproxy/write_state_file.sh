# Replaces the file with the input, atomically. Arguments: path, OWNER_MARK, the number of bytes.
# Root may run this in a folder where others can put links. So the copy gets its mode and its text from the one call
# that creates it, and `mv -T` replaces a link instead of following it.
# shellcheck disable=SC2015 # the last command is meant for a failure of either of the others
[ ! -L "$1" ] && grep -qsxF -- "$2" "$1" || { echo "it is not a file of Watchkeeper" >&2; exit 1; }
new=$(mktemp -u "$1.XXXXXXXXXX")
trap 'rm -f -- "$new"' EXIT
umask 022
set -C
cat >"$new"
[ "$(stat -c %s -- "$new")" = "$3" ] || { echo "its new text is incomplete" >&2; exit 1; }
sync "$new"
mv -fT -- "$new" "$1"
