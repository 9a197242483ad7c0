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

# Whether a command ends between the texts $1 and $2: another command may follow there, and nonsense may not.
# Within quotes, a comment or a here-document, both may.
is_command_end() {
  "$0" -n -c "$1; (exit \$?)$2" && ! "$0" -n -c "$1; && ;$2"
} 2>/dev/null

# `set -e` alone goes on after `false && true`, but not after a subshell that ends with the same code.
add_failure_tests() (
  end='[;#
]'
  rest="$1
" head=
  while [ -n "$rest" ]; do
    # shellcheck disable=SC2295 # it is a pattern
    words=${rest%%$end*}
    rest=${rest#"$words"}
    separator=${rest%"${rest#?}"}
    rest=${rest#?}
    case $words$separator in
      *[[:blank:]]'#') separator=${words#"${words%?}"}'#' words=${words%?} ;;
      *'#') head=$head$words$separator && continue ;;
    esac
    if is_command_end "$head$words" "$separator$rest"; then words="$words; (exit \$?)"; fi
    head=$head$words$separator
  done
  printf %s "$head"
)

case $1 in
  *'&&'* | *'!'*) text=$(add_failure_tests "$1") || exit ;;
  *) text=$1 ;;
esac
eval "unset text; set -e --; $text"
