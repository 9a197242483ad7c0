# Prints the files that the processes of the unit $1 have open as logs. It opens none of them.
# For a container, $2 is the ID of one of its processes, and the paths are those in the container.
# A log is only written to, and is either the output of a process, or appended to and has the name of a log.
# O_APPEND is the octal flag 2000.
if [ -n "$2" ]; then
  group=$(sed -nE 's,^[0-9]+:(name=systemd)?:(/.+),\2,p' "/proc/$2/cgroup" | head -n 1)
else
  group=$(systemctl show --value --property=ControlGroup -- "$1")
fi
if [ -n "$group" ]; then
  pids=$(cat "/sys/fs/cgroup$group/cgroup.procs" "/sys/fs/cgroup/systemd$group/cgroup.procs" 2>/dev/null)
  for pid in $(echo "$pids" | sort -un | head -n 20); do
    if [ -r "/proc/$pid/fd" ]; then printf 'seen\tyes\n'; elif [ -d "/proc/$pid" ]; then printf 'closed\tyes\n'; fi
    find "/proc/$pid/fd" -mindepth 1 -perm 300 -xtype f ! -lname '*[[:cntrl:]]*' -printf '%f %l\n' 2>/dev/null | head -n 50 |
      while read -r number path; do
        case $number:$path in
          *' (deleted)') continue ;;
          [12]:*) ;;
          *log* | *.out | *.err) grep -qs '^flags:.*[2367][0-7][0-7][0-7]$' "/proc/$pid/fdinfo/$number" || continue ;;
          *) continue ;;
        esac
        printf 'log\t%s\n' "$path"
      done
  done
fi
