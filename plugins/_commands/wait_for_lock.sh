# Runs a command when no other program installs packages. Arguments: a folder for one file, and the command.
# dnf and yum wait by themselves. apt can wait only for two of its four locks, so all are tested first.
export ZYPP_LOCK_TIMEOUT=604800 # seconds; older versions do not know -1
if command -v apt-get >/dev/null; then
  [ -n "$APT_CONFIG" ] || { echo 'DPkg::Lock::Timeout "-1";' >"$1/apt.conf" && export APT_CONFIG="$1/apt.conf"; }
  # shellcheck disable=SC2016
  perl -MFcntl -e '
    sub is_locked {
      my $lock = pack("s x62", F_WRLCK);
      open(my $file, "<", $_[0]) or return 0;
      return fcntl($file, F_GETLK, $lock) && unpack("s", $lock) != F_UNLCK;
    }
    $| = 1;
    while (my ($path) = grep { is_locked($_) } @ARGV) {
      print "Waiting for $path, which another program holds\n" unless $seen{$path}++;
      sleep 1;
    }' /var/lib/dpkg/lock-frontend /var/lib/dpkg/lock /var/lib/apt/lists/lock /var/cache/apt/archives/lock
fi
shift
exec "$@"
