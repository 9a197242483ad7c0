# Prints nothing unless the socket or its folder is closed. Debian and SUSE always have Perl, and RHEL has Python.
[ -w "$1" ] && exit
path=$1; until [ -e "$path" ]; do path=$(dirname "$path"); done
[ -S "$1" ] || { [ -d "$path" ] && ! [ -x "$path" ]; } || exit
echo closed
/usr/bin/perl -MSocket -e 1 && echo /usr/bin/perl
ls /usr/bin/python3 /usr/libexec/platform-python
