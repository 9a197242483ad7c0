# Copies its input, with one byte 0x1A for each byte of a private key in PEM format. All other bytes keep their places.
# nginx takes such keys in its configuration, as `data:` or in a variable, and repeats them in its errors.
# A key ends where its lines are no longer base64, so a comment that only names a key hides nothing below it.
# shellcheck disable=SC2016 # the program of awk
mask_keys() {
  { cat; echo; } | LC_ALL=C awk '
    function keep(count) { printf "%s", substr(rest, 1, count); rest = substr(rest, count + 1) }
    function mask(key) {
      in_key = !match(rest, /-----END|["\047;]/)
      key = in_key ? rest : substr(rest, 1, RSTART - 1)
      rest = substr(rest, length(key) + 1)
      gsub(/./, "\032", key)
      printf "%s", key
    }
    { if (NR > 1) printf "\n"; rest = $0 }
    in_key {
      if (match(rest, /^[^"]*:[0-9]+:/)) keep(RLENGTH) # the file and the number from grep
      if (match(rest, /^[ \t#]+/)) keep(RLENGTH)
      in_key = rest ~ /^(Proc-Type|DEK-Info):|^[A-Za-z0-9+\/=\\]*[ \t\r]*($|-----END|["\047]|[.][.][.])/
      if (in_key) mask()
    }
    {
      while (match(rest, /-----BEGIN[^-]*PRIVATE[^-]*-----|data:M[A-Za-z0-9+\/]/)) { keep(RSTART + RLENGTH - 1); mask() }
      printf "%s", rest
    }'
}

# Runs a command with its own input and exit status, and masks both of its outputs.
run_masked() {
  command -v awk >/dev/null || { echo 'awk: not found; install it' >&2; return 126; }
  status=$({ { { "$@" 3>&- 4>&-; echo $? >&4; } | mask_keys >&3; } 2>&1 | mask_keys >&2; } 4>&1)
  return "${status:-126}"
} 3>&1
