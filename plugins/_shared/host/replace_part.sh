# Gives a command the first and the last bytes of a file, with a new text between them.
# printf is part of the shell, so no process has the file's text in its arguments. The dot keeps its last line breaks.
# shellcheck disable=SC2086 # `sudo` is empty or has two words
sudo=$1 file=$2 head_bytes=$3 tail_bytes=$4 added=$5
shift 5
text=$({ cat -- "$file" 2>/dev/null || $sudo cat -- "$file"; } && echo .) || exit
{
  printf %s "${text%.}" | head -c "$head_bytes"
  printf %s "$added"
  printf %s "${text%.}" | tail -c "$tail_bytes"
} | $sudo "$@"
