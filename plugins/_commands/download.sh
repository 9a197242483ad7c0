# Refreshes the lists and downloads all updates, but installs none. It follows find_manager.sh.
# It fails if a repository cannot be read, or if the updates would not fit on the disks.
# shellcheck disable=SC2016,SC2046,SC2086,SC2154
set -e

require_space() {
  free_kib=$(df -Pk "$1" | awk 'NR == 2 { print $4 }')
  [ "$2" -le "$free_kib" ] || { echo "the updates need $2 KiB in $1, but $free_kib KiB are free"; exit 1; }
}

# apt tests only the space for its downloads. dpkg keeps the old files of a package until it has unpacked the new ones.
require_space_for_dpkg() {
  names=$(apt-get upgrade --simulate --with-new-pkgs | awk '$1 == "Inst" { print $2 }')
  [ -n "$names" ] || return 0
  require_space /usr $({
    apt-cache show --no-all-versions $names | sed -n 's/^Installed-Size:/new/p'
    dpkg-query --show --showformat 'old ${Installed-Size}\n' $names 2>/dev/null || true
  } | awk '$1 == "new" { sum += $2 } $1 == "old" { sum -= $2; if ($2 > most) most = $2 } END { printf "%d", sum + most }')
  case $names in *linux-image-*)
    require_space /boot $(for kind in vmlinuz initrd.img; do
      du -k /boot/$kind-* 2>/dev/null | sort -n | tail -n 1
    done | awk '{ sum += $1 } END { printf "%d", sum }')
    ;;
  esac
}

case $manager in
apt-get)
  apt-get update -o APT::Update::Error-Mode=any
  apt-get upgrade -y --with-new-pkgs --download-only
  require_space_for_dpkg
  ;;
zypper)
  zypper --non-interactive refresh
  zypper --non-interactive update --download-only
  ;;
*)
  "$manager" clean expire-cache
  # rpm only tests this transaction, with the space on each disk.
  "$manager" update -y '--setopt=*.skip_if_unavailable=False' --setopt=tsflags=test --setopt=keepcache=1
  ;;
esac
