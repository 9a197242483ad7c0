# The functions of the shell that runs the reads of one host. It gets them on its input, and writes no file.
#
# Each output of a read is sent in base64, so no text can pass for the answer of another read. Its lines are short,
# so that each is written at once. A read inherits no file descriptor of the session.

# Prints `ID NUMBER PART` for each part of its input, and then `ID NUMBER :COUNT`. The ID is added to the end of the
# input, which proves that it is complete.
send_output() {
  label="$id $1"
  # shellcheck disable=SC2046 # one argument for each line
  set -- $({ tail -c "$limit_bytes" && printf %s "$id"; } | base64 -w 960)
  for part; do echo "$label $part"; done
  echo "$label :$#"
}

# Prints `ID 3 :STATUS`. The status is not a part of an output, because a child of the command may still write there.
run_command() {
  if [ -n "$input" ]; then printf %b "$input" | "$@" 3>&-; else "$@" </dev/null 3>&-; fi
  echo "$id 3 :$?" >&3
}

# Arguments: the ID, the limit of each output, the input with the escapes of printf, and the command.
start_read() {
  jobs >/dev/null # the shell then forgets the reads that have ended
  {
    id=$1 limit_bytes=$2 input=$3
    shift 3
    { run_command "$@" 2>&4 4>&- | send_output 1 >&3 4>&-; } 4>&1 | send_output 2
  } 3>&1 2>/dev/null &
}
