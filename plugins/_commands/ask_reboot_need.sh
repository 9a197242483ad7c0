# Prints a section for each tool of the system that has answered whether a reboot is due. Each reason has a line.
export LC_ALL=C PATH="$PATH:/usr/sbin:/sbin"
if command -v dnf >/dev/null; then
  answer=$(dnf --cacheonly --disablerepo='*' needs-restarting -r 2>/dev/null)
else
  answer=$(needs-restarting -r 2>/dev/null)
fi
case $answer in
*'Reboot should not be necessary'*) echo '== needs-restarting' ;;
*'Reboot is required'*) printf '== needs-restarting\n%s\n' "$(echo "$answer" | sed 's/^  \([^* ]*\) ->.*/  * \1/')" ;;
esac

ZYPP_READONLY_HACK=1 zypper needs-rebooting >/dev/null 2>&1
case $? in
0) echo '== zypper' ;;
102) printf '== zypper\n  * an updated core library or service\n' ;;
esac

# Ubuntu's packages ask for a reboot through this program, which writes /run/reboot-required.
[ ! -x /usr/share/update-notifier/notify-reboot-required ] || echo '== update-notifier'

answer=$(needrestart -b -r l 2>/dev/null)
case $answer in NEEDRESTART-VER*) printf '== needrestart\n%s\n' "$answer" ;; esac
