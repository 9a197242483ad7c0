# Starts a command so that it outlives this shell, at most once for a folder.
# Arguments: the script of the supervisor, the folder, the time limit in seconds, and the command.
supervisor=$1 folder=$2
shift
[ ! -d "$folder" ] || exit 0
(
  umask 022
  mkdir "$folder" && cat /proc/sys/kernel/random/boot_id >"$folder/boot" || exit
  umask 077
  : >"$folder/output" && { [ "$(id -u)" != 0 ] || chown "${SUDO_UID:-0}" "$folder/output"; }
) || exit

is_watched_by_sudo() {
  [ "$(id -u)" = 0 ] && [ -n "$SUDO_UID" ] || return
  [ -n "$SUDO_INTERCEPT_FD" ] || grep -q '^TracerPid:[[:space:]]*[1-9]' /proc/$$/status
}

# systemd would replace the variables in arguments, so it gets them in a file.
# shellcheck disable=SC2016
start_with_systemd() (
  umask 077
  unset LD_PRELOAD SUDO_INTERCEPT_FD
  printf '%s\0' "$supervisor" watchkeeper-command "$@" >"$folder/arguments" &&
    { export -p && echo 'cd "$PWD"; exec xargs -0 setsid sh -c <"${0%/*}/arguments"'; } >"$folder/start" &&
    systemd-run --quiet --collect --property=KillMode=process --unit="${folder##*/}" /bin/sh "$folder/start"
)

# With `log_subcmds` or `intercept`, no process below sudo can start a program once sudo has ended.
if is_watched_by_sudo; then
  if ! start_with_systemd "$@"; then
    echo "sudo has the option log_subcmds, with which only systemd-run can start the command, and that has failed" >&2
    rm -rf "$folder"
    exit 1
  fi
  until [ -s "$folder/pid" ]; do sleep 0.05; done
  exit 0
fi

setsid sh -c "$supervisor" watchkeeper-command "$@" </dev/null >/dev/null 2>&1 &
# Until it has its own session, the end of this one would kill it.
while [ ! -s "$folder/pid" ]; do
  kill -0 $! || [ -s "$folder/pid" ] || { echo "setsid has not started the command" >&2; exit 1; }
  sleep 0.05
done
