# Makes keepalived write its data file, and prints the file as soon as it no longer changes.
# Arguments: its path, the command that sends the signal, and the command that prints it.
path=$1
identify() { stat -c '%i %y' "$path" 2>/dev/null; }
before=$(identify)
eval "$2" || exit
for _ in $(seq 40); do
  current=$(identify)
  sleep 0.05
  [ "$current" != "$before" ] && [ -s "$path" ] && [ "$current" = "$(identify)" ] && { eval "$3"; exit; }
done
echo "keepalived did not write $path: set \`data_file\`, and do not use PrivateTmp" >&2
exit 1
