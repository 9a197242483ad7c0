# Prints what became of the command of a folder, an empty line, and the end of its output.
# Arguments: the folder, and the number of bytes of the output.
boot=$(cat /proc/sys/kernel/random/boot_id) || exit
echo "boot $boot"
[ -d "$1" ] && echo "record yes"
if [ "$(cat "$1/boot")" = "$boot" ]; then
  # The process of another user cannot get a signal, but exists. It is tested first, because it may end just now.
  case $(LC_ALL=C kill -0 "$(cat "$1/pid")" 2>&1) in '' | *'not permitted'*) echo "process yes" ;; esac
  # The command outlives a supervisor that was killed.
  case $(LC_ALL=C kill -0 "-$(cat "$1/leader" || echo none)" 2>&1) in '' | *'not permitted'*) echo "process yes" ;; esac
  [ -e "$1/pid" ] || [ -n "$(find "$1/boot" -mmin +1)" ] || echo "process yes"
else
  case $(systemctl is-system-running) in initializing | starting) echo "booting yes" ;; esac
fi 2>/dev/null
[ -e "$1/result" ] && echo "result $(cat "$1/result")"
echo
# Of a progress bar, only the newest state is sent, and of a very long line only the beginning.
export LC_ALL=C
cr=$(printf '\r')
{ tail -n "$(($(tail -c "$2" "$1/output" | wc -l) + 1))" "$1/output" | sed "s/$cr$cr*\$//; s/.*$cr//" | cut -b 1-32000; } 2>/dev/null
exit 0
