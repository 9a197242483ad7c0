# The beginning of the scripts about packages: sets `manager`, or ends the script.
export LC_ALL=C
for manager in apt-get dnf yum zypper ''; do
  [ -n "$manager" ] || { echo "it has none of apt-get, dnf, yum and zypper" >&2; exit 1; }
  ! command -v "$manager" >/dev/null || break
done
