# Prints each drop-in in the folders of the arguments, and then its lines that match $1, with their numbers.
# Other lines may have passwords. `closed` follows a file or a folder that this user may not read.
pattern=$1
shift
for folder; do
  [ -d "$folder" ] || continue
  [ -r "$folder" ] && [ -x "$folder" ] || printf '%s/\nclosed\n' "$folder"
  for file in "$folder"/*.conf; do
    [ -e "$file" ] || [ -L "$file" ] || continue
    printf '%s\n' "$file"
    grep -sanE -- "$pattern" "$file" || [ $? = 1 ] || echo closed
  done
done
