# Prints the files in the other arguments that have changed since the start of the unit $1; all, if it does not run.
unit=$1
shift
started_s=0
if systemctl --quiet is-active "$unit"; then
  started_s=$(date -d "$(TZ=UTC systemctl show --value --property=ExecMainStartTimestamp "$unit")" +%s) || exit
fi
find -L "$@" -newerct "@$((started_s + 1))"
