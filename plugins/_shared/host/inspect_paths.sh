# Prints `closed` or `missing` for each path that this user cannot read. HAProxy looks for a key beside its certificate,
# and names only the certificate in its error.
is_closed() (
  path=$(readlink -m -- "$1") || exit 0
  if [ -e "$path" ]; then [ ! -r "$path" ]; exit; fi
  while [ ! -e "$path" ]; do path=$(dirname -- "$path"); done
  [ -d "$path" ] && [ ! -x "$path" ]
)
for named; do
  if is_closed "$named" || is_closed "$named.key"; then echo closed
  elif [ "$named" != "${named%.crt}" ] && is_closed "${named%.crt}.key"; then echo closed
  elif [ ! -e "$named" ]; then echo missing
  fi
done
