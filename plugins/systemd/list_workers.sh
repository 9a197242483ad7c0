# Prints the uptime, the main process of the unit $1, and the status line of each of its processes. It needs no root.
properties=$(systemctl show --property=MainPID,ControlGroup -- "$1") || exit
read -r uptime _ </proc/uptime
echo "$uptime $(getconf CLK_TCK) $(getconf PAGESIZE) $(echo "$properties" | sed -n 's/^MainPID=//p')"
group=$(echo "$properties" | sed -n 's/^ControlGroup=//p')
[ -n "$group" ] || exit 0
cat "/sys/fs/cgroup$group/cgroup.procs" "/sys/fs/cgroup/systemd$group/cgroup.procs" 2>/dev/null |
  sort -u | head -n 500 | sed 's|.*|/proc/&/stat|' | xargs -r cat 2>/dev/null
exit 0
