# Prints the lines that set net.ipv4.ip_nonlocal_bind at boot, and `closed` for a file that this user may not read.
# Of the lines in sysctl.d, only the last one by the name of its file counts.
setting='^[^#;]*ipv4.ip_nonlocal_bind'
for file in /lib/sysctl.d/*.conf /etc/sysctl.d/*.conf /etc/sysctl.conf /etc/ufw/sysctl.conf /etc/rc.local; do
  [ ! -e "$file" ] || [ -r "$file" ] || echo closed
done
grep -HsE "$setting" /lib/sysctl.d/*.conf /etc/sysctl.d/*.conf | sed 's|^[^:]*/||' | LC_ALL=C sort -s -t: -k1,1 |
  tail -n 1 | cut -d: -f2-
grep -RhsE "$setting" /etc/sysctl.conf /etc/ufw/sysctl.conf /etc/rc.local /etc/systemd/system /etc/tuned /proc/cmdline ||
  true
