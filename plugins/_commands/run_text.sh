# Runs a typed command as a prompt would, and stops at its first failing line. $0 is the shell. Argument: the text.
"$0" -n -c "$1" || exit

# shellcheck disable=SC2337,SC3040
if (set -o pipefail) 2>/dev/null; then
  set -o pipefail
elif printf %s "$1" | grep -Eq '(^|[^|])[|]([^|]|$)'; then
  echo "this host's sh cannot notice a failure within a pipeline: install bash" >&2
  exit 126
fi

# Unlike sh, bash turns `set -e` off within `$(…)`.
# shellcheck disable=SC3044
shopt -s inherit_errexit 2>/dev/null

# It always ends with SIGPIPE, which would fail its pipeline.
yes() { command yes "$@" 2>/dev/null || :; }

# `set -e` alone goes on after the line `false && true`. This function fails after it.
end_of_line() { return $?; }

# Only the shell knows where a line is complete: there, a brace could close a group.
add_line_ends() (
  rest="$1
" lines=
  while [ -n "$rest" ]; do
    lines="$lines${rest%%
*}
"
    rest=${rest#*
}
    if "$0" -n -c "{ :
$lines}" 2>/dev/null; then
      printf '%send_of_line\n' "$lines"
      lines=
    fi
  done
  printf %s "$lines"
)

text=$(add_line_ends "$1") || exit
eval "unset text; set -e --; $text"
