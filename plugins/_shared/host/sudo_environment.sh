# Prints the user, the version of sudo, the path of a program in Debian's secure_path, and the first part of that path
# or of further ones that a user other than root can change. Before 0.2.11, sudo-rs prints its version to stderr.
id -un
{ sudo --version 2>/dev/null | grep . || sudo --version 2>&1 | grep ^sudo-rs; } | head -n 1
program=$1; shift
for folder in /usr/local/sbin /usr/local/bin /usr/sbin /usr/bin /sbin /bin; do
  case "$program" in /*) ;; *) [ ! -x "$folder/$program" ] || program=$folder/$program;; esac
done
case "$program" in /*) echo "$program";; *) exit;; esac
for path in "$program" "$@"; do list_changeable "$path"; done | head -n 1
