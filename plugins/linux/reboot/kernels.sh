# Prints the running kernel, and then those that a reboot could start.
[ -z "$WATCHKEEPER_LAB_NODE" ] || exit 0
read -r running </proc/sys/kernel/osrelease
echo "$running"
if [ -e /run/systemd/container ]; then
  echo "$running" # that of its host, which is not in its own /boot
else
  for path in /boot/vmlinuz-[1-9]*; do [ ! -e "$path" ] || echo "${path##*/vmlinuz-}"; done
fi
