# Describes, reads, places and restores one file as root. Arguments: the verb, an absolute path, the start
# of the paths of its backups, and those of the verb.
# It follows the functions of replace_file.sh and folder_links.sh.
# Each change can be repeated. Another user may own the folder, so nothing is written through a link in it.
set -eu
umask 077
verb=$1
path=$2
stem=$3
shift 3
new=$stem-new
beside=${path%/*}/.${path##*/}.watchkeeper

exists() { [ -e "$1" ] || [ -L "$1" ]; }
refuse() { echo "$*" >&2; exit 1; }

has_backup() { exists "$1-$2" || exists "$1-$2.absent"; }

print_backup() { if has_backup "$stem" "$1"; then echo kept; fi; }

# Watchkeeper 0.8 kept a backup beside its file, and its interrupted runs are still resumed and rolled back.
find_backup() { if has_backup "$beside" "$1"; then stem=$beside; fi; }

is_public() {
  part=$(readlink -f -- "$path")
  [ -n "$(find "$part" -maxdepth 0 -perm -004)" ] || return 1
  while part=${part%/*}; [ -n "$part" ]; do
    [ -n "$(find "$part" -maxdepth 0 -perm -001)" ] || return 1
  done
}

# With a link, its owner could make root read any file.
has_foreign_link() {
  part=$path
  while [ -n "$part" ]; do
    [ -z "$(find "$part" -maxdepth 0 -type l ! -uid 0 ! -uid "$(stat -L -c %u -- "$path")")" ] || return 0
    part=${part%/*}
  done
  return 1
}

# Prints the first unused number for a backup, and the properties of the file.
describe() {
  number=1
  while has_backup "$stem" "$number" || has_backup "$beside" "$number"; do number=$((number + 1)); done
  echo "$number"
  if exists "$path"; then echo exists; fi
  [ -f "$path" ] || return 0
  if is_public; then echo public; fi
  has_foreign_link || [ "$(stat -L -c %s -- "$path")" -gt "$1" ] || echo copyable
}

read_content() {
  describe "$1" | grep -qx copyable || refuse "it is no regular file, too large, or behind a link of another user"
  base64 -w 0 -- "$path"
}

# Without an old file, a mark names the first folder that is created.
keep_previous() {
  find_backup "$1"
  if has_backup "$stem" "$1"; then return 0; fi
  mkdir -p -- "${stem%/*}"
  if exists "$path"; then
    [ -L "$path" ] || [ -f "$path" ] || refuse "it is no regular file"
    cp -aT --remove-destination -- "$path" "$stem-part"
    mv -fT -- "$stem-part" "$stem-$1"
    sync "${stem%/*}"
    [ -L "$stem-$1" ] || sync "$stem-$1"
    return
  fi
  top=$path
  until exists "${top%/*}/"; do top=${top%/*}; done
  (umask 022; mkdir -p -- "${path%/*}/")
  (set -C; printf '%s\n' "$top" >"$stem-$1.absent")
}

is_same_link() { [ -L "$path" ] && [ "$(readlink -- "$path")" = "$(readlink -- "$stem-$1")" ]; }

# Once a backup is made, only the former file and the placed one may be replaced. Any other content is someone's work.
require_unedited() {
  if ! exists "$path" || [ -d "$path" ] || is_same_link "$1"; then return 0; fi
  if [ -f "$path" ] && [ ! -L "$path" ]; then
    if sha256sum <"$path" | cmp -s -- - "$stem-$1.sum" || cmp -s -- "$path" "$stem-$1"; then return 0; fi
  fi
  former="Before, there was no such file"
  if exists "$stem-$1"; then former="The former file is $stem-$1"; fi
  refuse "it was edited since, so it stays as it is. $former"
}

# Arguments: number of the backup, owner, mode, size. The input is the content in base64.
place() {
  owner=${2:-$(stat -L -c %u:%g -- "$path")}
  mode=${3:-$(stat -L -c %a -- "$path")}
  keep_previous "$1"
  require_unedited "$1"
  trap 'rm -f -- "$new"' EXIT
  mkdir -p -- "${new%/*}"
  rm -f -- "$new"
  [ ! -f "$path" ] || cp -T --attributes-only --preserve=all -- "$path" "$new"
  base64 -d >"$new"
  [ "$(stat -c %s -- "$new")" = "$4" ] || refuse "its content has not arrived completely"
  chown -- "$owner" "$new"
  chmod -- "$mode" "$new"
  rm -f -- "$stem-$1.sum"
  (set -C; sha256sum <"$new" >"$stem-$1.sum")
  sync "$stem-$1.sum"
  move_file "$new" "$path"
}

# Arguments: number of the backup, owner.
make_folder() {
  keep_previous "$1"
  [ -d "$path" ] || mkdir -m 755 -- "$path"
  chown -h -- "$2" "$path"
}

# Without a backup or a mark, nothing was placed. A folder stays if it has got other files since.
restore() {
  find_backup "$1"
  rm -f -- "$new" "$beside-new"
  if exists "$stem-$1"; then
    require_unedited "$1"
    mkdir -p -- "${new%/*}"
    cp -aT -- "$stem-$1" "$new"
    move_file "$new" "$path"
    rm -f -- "$stem-$1" "$stem-$1.sum"
  elif exists "$stem-$1.absent"; then
    require_unedited "$1"
    read -r top <"$stem-$1.absent" || top=$path
    if [ -d "$path" ]; then rmdir --ignore-fail-on-non-empty -- "$path"; else rm -f -- "$path"; fi
    rm -f -- "$stem-$1.absent" "$stem-$1.sum"
    while [ "$path" != "$top" ] && path=${path%/*} && rmdir -- "$path" 2>/dev/null; do :; done
  fi
}

case $verb in place | make_folder | restore)
  problem=$(explain_foreign_folder_link "$path")
  [ -z "$problem" ] || refuse "$problem"
esac
"$verb" "$@"
