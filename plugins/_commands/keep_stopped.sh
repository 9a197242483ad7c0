# Functions for the supervisor: those of `units` that are stopped cannot be started while its command runs.
#
# A condition lets each start succeed without effect, also one by `systemctl` or by RPM. A mask would fail the script of
# the package, and only Debian's helpers ask policy-rc.d. The condition ends with the supervisor, also if that is killed.
# shellcheck disable=SC2154
keep_units_stopped() {
  [ -d /run/systemd/system ] || return 0
  kept=
  for unit in $units; do
    case $(systemctl show --property=LoadState --property=ActiveState -- "$unit" | sort | xargs) in
    'ActiveState=inactive LoadState=loaded' | 'ActiveState=failed LoadState=loaded')
      kept="$kept $unit"
      (umask 022 && mkdir -p "/run/systemd/system/$unit.d" &&
        printf '[Unit]\nConditionPathExists=!/proc/%s\n' $$ >"/run/systemd/system/$unit.d/$name.conf") || return
      ;;
    esac
  done
  [ -z "$kept" ] || { systemctl daemon-reload && echo "Stopped until this command ends:$kept"; }
}

release_units() {
  set -- /run/systemd/system/*.d/"$name.conf"
  [ -e "$1" ] || return 0
  for file; do rm -f "$file" && rmdir --ignore-fail-on-non-empty "${file%/*}"; done
  systemctl daemon-reload
}
