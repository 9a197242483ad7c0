# Prints one word for each fact about the socket file and haproxy.cfg, then the listening Unix sockets.
[ -S "$1" ] && echo socket
[ -w "$1" ] && echo writable
[ -d "${1%/*}" ] && echo directory
[ -x "${1%/*}" ] && echo searchable
[ -e "$2" ] && echo config
[ -x /usr/sbin/haproxy ] && echo program
shift 2
grep -sh ' 00010000 0001 01 ' "$@" | sort -u
