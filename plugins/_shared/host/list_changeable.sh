# Prints the file and the folders in an absolute path, and behind its links, that a user other than root can change.
# In a sticky folder such as /tmp, only root can replace an entry of root. A folder that hides further folders from this
# user counts if a group can enter it.
# shellcheck disable=SC3065 # dash, bash and busybox have this test
print_if_open() {
  mine=-writable; [ "$(id -u)" != 0 ] || mine=-false
  target=$1; shift
  find -H "$target" -maxdepth 0 \( ! -user 0 -o -perm -002 -o -perm -020 ! -group 0 -o $mine "$@" \) 2>/dev/null
}
list_changeable() (
  path=${1%/}
  [ ! -f "$path" ] || print_if_open "$path"
  while [ -n "$path" ]; do
    folder=${path%/*}
    if [ -L "$path" ] && [ -e "$path" ]; then
      link=$(readlink -- "$path")
      case $link in /*) list_changeable "$link" ;; *) list_changeable "$folder/$link" ;; esac
    fi
    if [ ! -e "$path" ] && [ "$path" != "${1%/}" ]; then
      print_if_open "${folder:-/}" -o -perm -010 ! -group 0 ! -executable
    elif [ ! -k "$folder" ] || [ "$(stat -c %u -- "$folder" "$path" 2>/dev/null | tr -d '\n')" != 00 ]; then
      print_if_open "${folder:-/}"
    fi
    path=$folder
  done
)
