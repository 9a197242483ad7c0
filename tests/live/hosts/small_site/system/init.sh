#!/bin/sh
# The first process of a machine.
export PATH=/usr/sbin:/usr/bin

# The network namespace outlasts a reboot, during which a real machine answers no packet.
if ip link show eth0 | grep -q 'alias booted'; then
    ip link set eth0 down
    sleep 10
fi
ip link set eth0 up alias booted

# systemd-nspawn mounts this machine's own network settings and control groups of version 1 read-only.
mountpoint --quiet /proc/sys/net || mount --bind /proc/sys/net /proc/sys/net
for folder in /proc/sys/net $(findmnt --noheadings --list --types cgroup --output TARGET); do
    mount --options remount,bind,rw "$folder"
done
[ -f /sys/fs/cgroup/cgroup.controllers ] || set -- SYSTEMD_CGROUP_ENABLE_LEGACY_FORCE=1 systemd.unified_cgroup_hierarchy=0
exec /lib/systemd/systemd "$@"
