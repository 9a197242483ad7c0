# Prints the owner of a file as sudo names it; if that is root or cannot be seen, that of the nearest folder.
find_owner() (
  path=$1
  while [ -n "$path" ]; do
    for id in $(stat -c %u -- "$path" 2>/dev/null; stat -L -c %u -- "$path" 2>/dev/null); do
      [ "$id" = 0 ] || { id -un "$id" 2>/dev/null || echo "#$id"; exit; }
    done
    case $path in */*) path=${path%/*} ;; *) path= ;; esac
  done
  echo root
)
