# Takes absolute paths with wildcards. `list_folders` prints the folders in which a new file would be loaded.
# The way to a folder is examined once for all of its files, because Apache loads more than a hundred.
# shellcheck disable=SC2068,SC2086 # lists are split into words on purpose
user=$1; shift
IFS='
'
list_folders() {
  for path; do
    while [ -n "$path" ]; do
      path=${path%/*}
      printf '%s/\n' $path
      case $path in *[*?[]*) ;; *) [ ! -e "$path" ] || break;; esac
    done
  done
}
files=$(find -L $@ 2>/dev/null)
files=$(printf '%s\n' $files; realpath -qm -- $files 2>/dev/null)
folders=$(list_folders "$@" $files | sort -u)
above=$(for folder in $folders; do list_changeable "$folder."; done)
mine=-writable; [ "$(id -u)" != 0 ] || mine=-false
find -H $files $folders $above -maxdepth 0 ! -type l ! -type c \
  \( ! -user 0 ! -user "$user" -o -perm -002 -o -perm -020 ! -group 0 -o $mine \) 2>/dev/null | head -n 1
