# Prints the package manager, and then sections with its updates. It follows find_manager.sh, and takes no lock.
# shellcheck disable=SC2154
echo "$manager"
echo '== installable'
case $manager in
apt-get)
  set -- apt-get upgrade --simulate --with-new-pkgs
  "$@" || exit
  echo '== without holds'
  "$@" --ignore-hold -o APT::Get::Always-Include-Phased-Updates=true || exit
  echo '== holds'
  apt-mark showhold
  ;;
zypper)
  export ZYPP_READONLY_HACK=1
  set -- zypper --non-interactive --no-refresh --xmlout
  "$@" list-updates || exit
  echo '== dry run'
  "$@" update --dry-run || true # a conflict or a licence fails the download
  echo '== without holds'
  "$@" list-updates --all || exit
  echo '== holds'
  "$@" locks
  ;;
*)
  set -- "$manager" check-update --quiet --cacheonly '--setopt=*.skip_if_unavailable=False'
  "$@" || [ $? = 100 ] || exit
  echo '== without holds'
  "$@" --disableexcludes=all --disableplugin=versionlock 2>/dev/null || true
  ;;
esac
