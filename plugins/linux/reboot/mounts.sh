# Prints the mounts, the lines of /etc/fstab with their devices, and after an empty line the mount units.
# Other options and the sources of network file systems stay on the host, because they may contain passwords.
if [ -n "$WATCHKEEPER_LAB_NODE" ] || [ ! -d /run/systemd/system ]; then
  echo "this node was not booted by systemd" >&2
  exit 1
fi

# Sets `device` to its path without links, to `missing`, to `unknown`, or to `-` if there is no device.
find_device() {
  value=${1#*=}
  value=${value#\"}
  value=${value%\"}
  case $1 in
    *\\* | *LABEL=*/*) device=unknown ;;
    UUID=*) device=/dev/disk/by-uuid/$value ;;
    LABEL=*) device=/dev/disk/by-label/$value ;;
    PARTUUID=*) device=/dev/disk/by-partuuid/$value ;;
    PARTLABEL=*) device=/dev/disk/by-partlabel/$value ;;
    /dev/*) device=$1 ;;
    *) device=- ;;
  esac
  case $device in /dev/disk/*) [ -d /dev/disk ] || device=unknown ;; esac
  case $device in /*) device=$(readlink -e -- "$device") || device=missing ;; esac
}

while read -r source target type _; do
  find_device "$source"
  printf 'mounted %s %s %s -\n' "$target" "$type" "$device"
done </proc/self/mounts
if [ -e /etc/fstab ]; then
  while read -r source target type options _ || [ -n "$source" ]; do
    case $source in '' | '#'*) continue ;; esac
    case $target in /*) ;; *) continue ;; esac
    case ,$options, in
      *,x-systemd.automount,*) start=optional ;;
      *,noauto,*) continue ;;
      *,nofail,* | *,_netdev,*) start=optional ;;
      *) start=required ;;
    esac
    case ,$options, in
      *,bind,* | *,rbind,*) device=bind:$(readlink -m -- "$source") ;;
      *) find_device "$source" ;;
    esac
    printf 'fstab %s %s %s %s\n' "$(readlink -m -- "$target")" "${type:-auto}" "$device" "$start"
  done </etc/fstab || exit
fi
echo
systemctl show --property=Id,Where,FragmentPath,WantedBy,RequiredBy,TriggeredBy,SourcePath \
  --property=ActiveEnterTimestampMonotonic -- '*.mount' systemd-journald.socket
