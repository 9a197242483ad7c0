# Fails unless root may safely write this file. Any user can start a process named mongod with any path, and a link in a
# writable folder would redirect the write.
refuse() { echo "$*" >&2; exit 1; }
[ -f "$1" ] || refuse "$1 is not visible on this host"
[ "$(readlink -f -- "$1")" = "$1" ] || refuse "$1 has a symbolic link in its path, so the rules could give root access"
grep -qsE '^(storage|replication)[:.]' "$1" || stat -c '%U %G' "$1" | grep -q mongo ||
  refuse "$1 is not recognised as a configuration file of mongod"
folder=$1
while [ "$folder" != / ]; do
  folder=$(dirname "$folder")
  [ -n "$(find "$folder" -maxdepth 0 -user 0 ! -perm /022)" ] ||
    refuse "users other than root can write to $folder, so the rules would give root access: move the file to /etc"
done
