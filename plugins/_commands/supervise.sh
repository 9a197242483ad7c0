# Runs a command without a terminal and without input, and keeps its result and the end of its output in a folder.
# Arguments: the folder, the time limit in seconds, and the command. It follows keep_stopped.sh.
#
# At the time limit, the result is stored only when all processes of the command have ended. A process can leave its
# parent and its session, so it is also found by three marks that it inherits: a variable, the limit for file locks,
# which Linux does not enforce, and systemd's scope. After a failure, only its session is ended, so daemons stay.
folder=$1 limit_s=$2
shift 2
name=${folder##*/}
lock_limit=1$(echo "$name" | cksum | cut -d ' ' -f 1)

store() {
  (umask 022 && echo "$2" >"$folder/$1.new" && mv "$folder/$1.new" "$folder/$1")
}

read_clock() {
  read -r uptime _ </proc/uptime
  now_ms=$((${uptime%.*} * 1000 + 1${uptime#*.} * 10 - 1000))
}

list_marked() {
  grep -als -e "WATCHKEEPER_COMMAND=$name" -e "/$name.scope" -e "^Max file locks  *$lock_limit " \
    /proc/[0-9]*/environ /proc/[0-9]*/cgroup /proc/[0-9]*/limits | cut -d / -f 3
}

# Prints the living ones among these processes, those of the command's session, and their descendants.
list_processes() {
  cat /proc/[0-9]*/stat 2>/dev/null | awk -v known="$*" -v command="$leader" -v supervisor=$$ '
    BEGIN { for (count = split(known, pids); count; count--) found[pids[count]] }
    { pid = $1; sub(/.*\) /, "") }
    $4 != supervisor && ($1 != "Z" || $18 > 1) { parent[pid] = $2; if ($4 == command) found[pid] }
    END {
      do {
        grown = 0
        for (pid in parent) if (!(pid in found) && (parent[pid] in found)) { found[pid]; grown = 1 }
      } while (grown)
      for (pid in found) if (pid in parent) print pid
    }'
}

# SIGTERM, and SIGKILL after 10 s. The argument is a command that prints further processes.
# shellcheck disable=SC2046,SC2086
end_processes() {
  pids=$(list_processes $("$1"))
  [ -n "$pids" ] || return 0
  kill -TERM $pids
  kill -CONT $pids
  read_clock
  kill_ms=$((now_ms + 10000))
  while pids=$(list_processes $pids $("$1")) && [ -n "$pids" ]; do
    read_clock
    [ $now_ms -lt $kill_ms ] || kill -KILL $pids "-$leader"
    sleep 0.2
  done
}

# dd passes on each line at once, and returns after at most 1 MiB, so that the file never fills the disk.
keep_output() {
  umask 077
  while LC_ALL=C dd bs=4096 count=256 2>&1 >>"$folder/output" | grep -Eq '^(0\+)?[1-9].* records in'; do
    if [ "$(wc -c <"$folder/output")" -gt 2097152 ]; then
      { printf '[cut] ' && tail -c 1048576 "$folder/output"; } >"$folder/end" && cat "$folder/end" >"$folder/output"
      rm -f "$folder/end"
    fi
  done
  cat >/dev/null
  : >"$folder/drained"
}

# logind may kill all processes of a login when its connection ends, so root moves to a scope of its own.
if [ "$(id -u)" = 0 ] && [ -d /run/systemd/system ]; then
  busctl call org.freedesktop.systemd1 /org/freedesktop/systemd1 org.freedesktop.systemd1.Manager \
    StartTransientUnit 'ssa(sv)a(sa(sv))' "$name.scope" fail 1 PIDs au 1 $$ 0 &&
    for _ in 1 2 3 4 5 6 7 8 9 10; do grep -q "$name" /proc/$$/cgroup && break; sleep 0.2; done
fi
store pid $$ || exit

{
  keep_units_stopped 2>&1 || set -- sh -c 'echo "Not run, because the stopped units could start meanwhile"; exit 1'
  # shellcheck disable=SC3045
  ulimit -S -x "$lock_limit" || ulimit -S -w "$lock_limit"
  read_clock
  late_ms=$((now_ms + limit_s * 1000))
  # `timeout` gives the command its signals back, and ends it if this script has been killed.
  PATH="$PATH:/usr/sbin:/sbin" DEBIAN_FRONTEND=noninteractive WATCHKEEPER_COMMAND=$name \
    setsid timeout -s KILL $((limit_s + 60)) "$@" 2>&1 &
  leader=$!
  exec >/dev/null
  store leader $leader
  while kill -0 $leader && [ $now_ms -lt $late_ms ]; do
    sleep 0.1
    read_clock
  done
  if kill -0 $leader; then
    result='timeout'
    end_processes list_marked
  else
    wait $leader
    result=$?
    [ $result = 0 ] || end_processes true
  fi
  release_units
  # A daemon that it has started may keep the pipe open, so the last lines get only a moment.
  for _ in 1 2 3 4 5 6 7 8 9 10; do [ -e "$folder/drained" ] || sleep 0.2; done
  store result $result
} | keep_output
