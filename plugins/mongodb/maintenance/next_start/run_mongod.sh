# Runs mongod with an option that only prints.
# The server names the program, so no user but its own runs it unless only root can have written it.
# shellcheck disable=SC2015 # the last command is meant for a failure of either of the others
# shellcheck disable=SC2154 # the variables are set by the code that runs this
# shellcheck disable=SC3067 # dash, bash and busybox have this test
refuse() { echo "$*" >&2; exit 126; }
file=$(command -v -- "$program") && file=$(readlink -f -- "$file") || refuse "$program was not found"
path=$file
[ -O "/proc/$pid" ] || while [ "$path" != / ]; do
  [ -n "$(find "$path" -maxdepth 0 -user 0 ! -perm -002 \( -group 0 -o ! -perm -020 \))" ] ||
    refuse "users other than root can replace $file"
  path=$(dirname "$path")
done
case ${file##*/} in mongod*) ;; *) refuse "$file is not mongod";; esac
eval "set -- $arguments"
exec "$file" "$mode" "$@"
